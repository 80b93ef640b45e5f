import { mkdirSync, readdirSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { shellQuote } from '#compiler/base/shell-words.ts';
import { evaluateAllMachineConditions } from '#deploy/diagnose/machine-checks.ts';
import { destroyCommands } from '#deploy/features/destroy/destroy-commands.ts';
import script from '#deploy/planner/conditions/boot-nodes.sh';
import { BOOT_FILES, NODES_FOLLOW_THE_MACHINE } from '#deploy/planner/conditions/boot-units.ts';
import { Machine } from '../../remote/machine/machine.ts';
import { cluster } from '../plan/worlds.ts';
import { desired, examined, wellMachine } from './examined.ts';

/** A container is a folder in `box`, whose name is also its id. Docker joins name filters with "or". */
const DOCKER = `cd "$FAKE/box"
for id; do :; done
case $1 in
  ps)
    wanted=running filters=
    for word; do
      case $word in
        status=*) wanted=\${word#*=} ;;
        name=*) filters="$filters|\${word#*=}" ;;
        label=*) filters='|^starrocks-' ;;
      esac
    done
    grep -lx "$wanted" */state | cut -d / -f 1 | grep -E "\${filters#|}" || true ;;
  inspect) case $3 in *Mounts*) cat "$id/mounts" ;; *) echo "$(cat "$id/started")$(cat "$id/error")" ;; esac ;;
  stop) echo "stop $id" >>../calls; echo exited >"$id/state"; [ ! -e ../restarts ] || echo later >"$id/started"; [ ! -e ../cut-off ] ;;
  start) [ ! -e ../no-start ] && echo "start $id" >>../calls && echo running >"$id/state" ;;
esac`;

describe('the script of the boot units', () => {
  let machine: Machine;

  function container(
    name: string,
    state: 'running' | 'exited',
    { started = 'monday', error = '' } = {},
  ): void {
    const files = { state, started, error, mounts: join(machine.fake, 'box', name) };
    for (const [file, text] of Object.entries(files))
      machine.set(`box/${name}/${file}`, `${text}\n`);
  }

  const run = async (verb: 'start' | 'stop') =>
    (await machine.exec(`sh -c ${shellQuote(script)} sh ${verb}`)).exitCode;
  const starts = () => machine.calls.filter(call => call.startsWith('start'));

  beforeEach(() => {
    machine = new Machine('dash', { commands: 'all' });
    machine.variables['STATE_DIRECTORY'] = machine.root;
    machine.fakeCommand('docker', DOCKER);
    machine.fakeCommand('systemctl', 'echo stopping');
    machine.fakeCommand('findmnt', 'echo /data');
    machine.fakeCommand('mountpoint', '[ "$2" = /data ] && [ ! -e "$FAKE/unmounted" ]');
    for (const name of ['bystander', 'starrocks-be', 'starrocks-fe']) container(name, 'running');
  });
  afterEach(() => machine.remove());

  it('stops the BEs and then the FE at a shutdown, and no other container', async () => {
    for (const name of ['starrocks-be-1', 'starrocks-cn', 'starrocks-fe-of-mine'])
      container(name, 'running');
    expect(await run('stop')).toBe(0);
    expect([machine.calls.slice(0, 3).sort(), machine.calls.slice(3)]).toEqual([
      ['stop starrocks-be', 'stop starrocks-be-1', 'stop starrocks-cn'],
      ['stop starrocks-fe'],
    ]);
  });

  it('stops no node if only its unit is stopped, while the machine runs on', async () => {
    machine.fakeCommand('systemctl', '[ "$1" = is-enabled ] || { echo degraded; exit 1; }');
    expect([await run('stop'), machine.calls]).toEqual([0, []]);
  });

  it('stops no node whose note it cannot write, because that node would stay down', async () => {
    mkdirSync(join(machine.root, 'stopped-1/starrocks-be'), { recursive: true });
    await run('stop');
    expect(machine.calls).toEqual(['stop starrocks-fe']);
  });

  it('stops no node if the start unit is disabled, because nothing would start it again', async () => {
    machine.fakeCommand('systemctl', '[ "$1" != is-enabled ] && echo stopping');
    expect([await run('stop'), machine.calls]).toEqual([0, []]);
  });

  it.each([
    ['Docker has restarted them during the shutdown', 'restarts'],
    ['the shutdown was cut off while they stopped', 'cut-off'],
  ])('starts the nodes if %s', async (_, trouble) => {
    machine.set(trouble, '');
    await run('stop');
    expect([await run('start'), starts()]).toEqual([
      0,
      ['start starrocks-be', 'start starrocks-fe'],
    ]);
  });

  it('forgets the unfinished note of a node that Docker has started, which a person may stop later', async () => {
    machine.set('cut-off', '');
    await run('stop');
    container('starrocks-be', 'running');
    await run('start');
    container('starrocks-be', 'exited');
    expect([await run('start'), starts()]).toEqual([0, ['start starrocks-fe']]);
  });

  it.each([
    [19, 1, 0],
    [20, 0, 2],
  ])(
    'after %i tries without the disk, ends with %i and starts %i nodes',
    async (tries, code, started) => {
      await run('stop');
      machine.set('unmounted', '');
      machine.fakeCommand('systemctl', `echo ${tries}`);
      expect([await run('start'), starts().length]).toEqual([code, started]);
    },
  );

  it('starts the nodes that it has stopped, but only when their disk is mounted', async () => {
    await run('stop');
    machine.set('unmounted', '');
    expect([await run('start'), starts()]).toEqual([1, []]);

    machine.fakeCommand('mountpoint', 'true');
    expect([await run('start'), starts()]).toEqual([
      0,
      ['start starrocks-be', 'start starrocks-fe'],
    ]);
    expect(readdirSync(join(machine.root, 'stopped-1'))).toEqual([]);
  });

  it('leaves a node down that a person had stopped before the shutdown', async () => {
    container('starrocks-be', 'exited');
    await run('stop');
    expect([await run('start'), starts()]).toEqual([0, ['start starrocks-fe']]);
  });

  it('leaves a node down that a person has started and stopped since the shutdown', async () => {
    await run('stop');
    container('starrocks-be', 'exited', { started: 'tuesday' });
    expect([await run('start'), starts()]).toEqual([0, ['start starrocks-fe']]);
  });

  it("repeats Docker's failed start after a power cut, but not for other people's containers", async () => {
    for (const name of ['bystander', 'starrocks-fe'])
      container(name, 'exited', { error: ' failed' });
    expect([await run('start'), starts()]).toEqual([0, ['start starrocks-fe']]);

    container('starrocks-fe', 'exited', { error: ' failed' });
    machine.set('no-start', '');
    expect(await run('start')).toBe(1);
  });

  it('repeats a failed start only when Docker need not create what the container mounts', async () => {
    container('starrocks-fe', 'exited', { error: ' failed' });
    machine.set('box/starrocks-fe/mounts', `${join(machine.fake, 'fe.env')}\n\n`);
    expect([await run('start'), starts()]).toEqual([1, []]);

    machine.set('fe.env', '');
    expect([await run('start'), starts()]).toEqual([0, ['start starrocks-fe']]);
  });

  it('asks for another try while Docker does not answer', async () => {
    machine.fakeCommand('docker', 'exit 1');
    expect(await run('start')).toBe(1);
  });
});

describe('the boot units', () => {
  const resultFor = (boot_units: string, of = desired) =>
    evaluateAllMachineConditions(examined({ boot_units }, wellMachine(), of)).find(
      ({ name }) => name === NODES_FOLLOW_THE_MACHINE.name,
    );
  const filesFor = (of = desired) =>
    (resultFor('none', of)?.changes ?? []).flatMap(one => ('path' in one ? one : []));

  it('stop the nodes before Docker, the network and every disk that could hold a folder of theirs', () => {
    const lines = filesFor(cluster([{ data: '/mnt/my disk' }])).at(-1)?.lines ?? [];
    expect(lines.flatMap(line => /^After=(.*)/.exec(line)?.[1]?.split(' ') ?? [])).toEqual(
      expect.arrayContaining([
        'docker.service',
        'network.target',
        'opt-starrocks\\x2dha.mount',
        'mnt-my\\x20disk.mount',
      ]),
    );
  });

  it('tie only the start unit to Docker, so that a restart of Docker stops no node and no boot waits for a disk', () => {
    const ties = filesFor().map(({ lines }) =>
      lines.filter(line => /^(Requi\w+|BindsTo|PartOf|Before|WantedBy)=/.test(line)),
    );
    expect(ties).toEqual([[], ['PartOf=docker.service', 'WantedBy=docker.service'], []]);
  });

  it('count as installed with exactly the files that `doctor --fix` writes', async ({
    onTestFinished,
  }) => {
    const machine = new Machine('dash', { commands: 'all' });
    onTestFinished(() => machine.remove());
    machine.fakeCommand(
      'systemctl',
      'case $1 in is-enabled) echo enabled; echo static ;; *) echo active ;; esac',
    );
    const level = async () => {
      const probe = NODES_FOLLOW_THE_MACHINE.factCommands?.['boot_units'];
      return resultFor((await machine.exec(`machine_root=${machine.root}; ${probe}`)).stdout.trim())
        ?.level;
    };
    mkdirSync(join(machine.root, 'run/systemd/system'), { recursive: true });
    expect(await level()).toBe('warn');

    for (const { path, lines } of filesFor()) {
      mkdirSync(join(machine.root, path, '..'), { recursive: true });
      writeFileSync(join(machine.root, path), `${lines.join('\n')}\n`);
    }
    expect(await level()).toBe('ok');
  });

  it('are named as those of version 0.10.0, which `doctor --fix` replaces', () => {
    expect(resultFor('0123 enabled enabled active')).toMatchObject({
      level: 'warn',
      says: expect.stringContaining('units of version 0.10.0'),
      changes: expect.arrayContaining([
        { kind: 'run', commandWords: ['systemctl', 'disable', 'starrocks-ha-stop.service'] },
      ]),
    });
    expect(resultFor('0123 enabled static active')?.says).not.toContain('0.10.0');
  });

  it('are a warning without a change on a machine without systemd', () => {
    expect(resultFor('')).toMatchObject({
      level: 'warn',
      says: expect.stringContaining('does not run systemd'),
    });
    expect(resultFor('')).not.toHaveProperty('changes');
  });

  it('are named by `destroy`', () => {
    const printed = destroyCommands(desired, ['10.0.0.1']);
    expect(filesFor().map(({ path }) => path)).toEqual(BOOT_FILES);
    expect(BOOT_FILES.filter(path => !printed.includes(path))).toEqual([]);
  });
});
