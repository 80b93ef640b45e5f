import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { expect, it, onTestFinished } from 'vitest';
import {
  parseObservedMachine,
  readMachineStateCommand,
} from '#deploy/remote/machine/observation/observation.ts';
import { cluster, describeOnMachines, FE_DIGEST, Machine, sha256, shells } from '../machine.ts';

const [CONF, STARTED] = ['conf/fe/fe.conf', 'state/fe/started.conf'];
const upload = { [`.staged/a/${CONF}`]: 'ours', '.staged/a/.env': `FE_DIGEST=${FE_DIGEST}` };

describeOnMachines(shells, 'the edited files of a machine with', shell => {
  /** Returns the current, the loaded and the uploaded text. */
  async function textsWith(files: Readonly<Record<string, string>>, startedMs = Date.now()) {
    const m = new Machine(shell);
    onTestFinished(() => m.remove());
    for (const [path, text] of Object.entries(files)) {
      mkdirSync(dirname(join(m.deploy, path)), { recursive: true });
      writeFileSync(join(m.deploy, path), `${text}\n`);
    }
    const Labels = {
      'starrocks-ha.cluster': cluster.cluster,
      'starrocks-ha.service': 'starrocks-fe',
      'starrocks-ha.digest': FE_DIGEST,
    };
    const State = { Status: 'running', StartedAt: new Date(startedMs).toISOString() };
    m.set('ps', '{"ID":"a1","Names":"starrocks-fe"}\n');
    m.set(
      'inspect',
      JSON.stringify([{ Id: 'a1', Name: '/starrocks-fe', Config: { Labels }, State, Mounts: [] }]),
    );
    const seen = parseObservedMachine(
      m.host,
      cluster,
      await m.exec(readMachineStateCommand(m.host)),
      Date.now(),
    );
    return seen.edited_files?.flatMap(file => [
      file.current_text,
      file.loaded_text,
      file.uploaded_text,
    ]);
  }

  it.each([
    ['an edit after the start', { [CONF]: 'one', [STARTED]: 'ours' }, ['one\n', null]],
    ['a second edit', { [CONF]: 'two', [STARTED]: 'one' }, ['two\n', 'one\n']],
    ['a file that was put back', { [CONF]: 'ours', [STARTED]: 'one' }, [null, 'one\n']],
  ])('tell what the node has loaded after %s', async (_, files, texts) => {
    expect(await textsWith({ ...upload, ...files })).toEqual([...texts, 'ours\n']);
  });

  it.each([
    ['older', 600_000, 'one\n'],
    ['newer', -600_000, null],
  ])(
    'go by the time of a file that is %s than a start without a record',
    async (_, offsetMs, loaded) => {
      expect(await textsWith({ ...upload, [CONF]: 'one' }, Date.now() + offsetMs)).toEqual([
        'one\n',
        loaded,
        'ours\n',
      ]);
    },
  );

  it('leave out the record of an earlier start', async () => {
    expect(
      await textsWith({ ...upload, [CONF]: 'ours', [STARTED]: 'one' }, Date.now() + 600_000),
    ).toBeUndefined();
  });

  it.each([
    ['an earlier upload has it', { ...upload, [`.staged/b/${CONF}`]: 'old' }],
    ['a deleted upload had it', { ...upload, 'state/uploaded': sha256('old\n') }],
    ['somebody has deleted all uploads', {}],
  ])('leave out a file of an earlier version: %s', async (_, others) => {
    expect(await textsWith({ [CONF]: 'old', [STARTED]: 'old', ...others })).toBeUndefined();
  });
});
