import { mkdirSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { afterEach, expect, it } from 'vitest';
import { knownValue } from '#compiler/base/known-or-unknown.ts';
import { parseObservedMachine } from '#deploy/remote/machine/observation/observation.ts';
import type { SessionOperation } from '#deploy/remote/machine/session/requests.ts';
import { type MachineSession, openMachineSession } from '#deploy/remote/machine/session/session.ts';
import { newSshCounters } from '#deploy/remote/ssh/counters.ts';
import { problemOf } from '../../../problem-of.ts';
import {
  cluster,
  describeOnMachines,
  FE_DIGEST,
  HOST_DIGEST,
  Machine,
  sha256,
  shells,
} from '../machine.ts';

/** Digest of the label, which stays that of the old settings. */
const LABEL = sha256('label');
const STARTED = '2026-12-24T08:00:00.123456789Z';
const CONF = 'conf/fe/fe.conf';

const open: { machine: Machine; session: MachineSession }[] = [];
afterEach(async () => {
  for (const { machine, session } of open.splice(0)) {
    await session.close();
    machine.remove();
  }
});

describeOnMachines(
  shells,
  'an FE whose settings change without a restart, on a machine with',
  shell => {
    async function running() {
      const machine = new Machine(shell);
      machine.container('starrocks-fe', LABEL);
      machine.set('box/starrocks-fe/started', `${STARTED}\n`);
      mkdirSync(dirname(join(machine.deploy, CONF)), { recursive: true });
      writeFileSync(join(machine.deploy, CONF), 'http_port = 1\n');
      const { host } = machine;
      const session = await openMachineSession(machine.connection(), host, {
        cluster,
        filesByPath: machine.files,
        lockOwner: { run: '', actor: '', commit: '' },
        repository: '',
        secrets: [],
        counters: newSshCounters(),
        cachedFacts: {
          clock_skew_ms: 0,
          docker: knownValue({ engine_version: '28.5.2', compose_version: '2.40.0' }),
          image_ids_by_reference: {},
        },
      });
      open.push({ machine, session });
      await session.lock();
      await session.run({ kind: 'stage', host: host.address, digest: HOST_DIGEST });
      const seen = { host: host.address, service: 'starrocks-fe' } as const;
      const settle: SessionOperation = {
        kind: 'settle',
        ...seen,
        expected_digest: LABEL,
        digest: FE_DIGEST,
        started_at: STARTED,
        conf_path: CONF,
      };
      return { machine, session, seen, settle };
    }

    it('gets the new conf file without a restart', async () => {
      const { machine, session, settle, seen } = await running();
      await session.run(settle);
      expect(machine.read(CONF)).toBe('http_port = 8030\n');
      expect(machine.changes).toEqual([]);
      // Whoever restarts it later has to have seen the new digest.
      expect(
        (await problemOf(session.run({ kind: 'restart', ...seen, expected_digest: LABEL }))).code,
      ).toBe('E_SWAP');
      await session.run({ kind: 'restart', ...seen, expected_digest: FE_DIGEST });
    });

    it('keeps its old conf file, and the operation fails, if the FE has restarted in the meantime', async () => {
      const { machine, session, settle } = await running();
      machine.set('box/starrocks-fe/started', '2026-12-24T09:00:00Z\n');
      expect((await problemOf(session.run(settle))).code).toBe('E_SWAP');
      expect([machine.read(CONF), machine.read('state/live')]).toEqual(['http_port = 1\n', null]);
    });

    it('records which settings are being changed live until the conf file is saved', async () => {
      const { machine, session, settle, seen } = await running();
      const settings = ['qe_slow_log_ms', 'max_running_txn_num_per_db'];
      await session.run({
        kind: 'announce',
        ...seen,
        expected_digest: LABEL,
        started_at: STARTED,
        setting_names: settings,
      });
      expect(machine.read('state/changing')).toBe(`starrocks-fe ${STARTED} ${settings}\n`);
      await session.run(settle);
      expect(machine.read('state/changing')).toBe('');
    });

    it('records that the current container needs a restart to get a refused configuration', async () => {
      const { machine, session, seen } = await running();
      await session.run({ kind: 'decline', ...seen, expected_digest: LABEL, digest: FE_DIGEST });
      expect(machine.read('state/declined')).toBe(`starrocks-fe ${LABEL} ${FE_DIGEST}\n`);
    });

    it.each([
      [
        'takes a memory limit that its processes leave room below',
        { top: 'PID RSS\n7 900\n9 1000000\n' },
        'live',
      ],
      [
        'needs a restart for a limit that would kill it',
        { top: 'PID RSS\n7 1000000\n9 1000000\n' },
        'declined',
      ],
      ['needs a restart for a limit if nobody knows how much it uses', {}, 'declined'],
      [
        'needs a restart for a limit that Docker refuses',
        { top: 'PID RSS\n7 900\n', 'no-update': 'no' },
        'declined',
      ],
    ])('%s', async (_, docker, record) => {
      const { machine, session, seen } = await running();
      for (const [name, text] of Object.entries(docker)) machine.set(name, text);
      await session.run({
        kind: 'limitMemory',
        ...seen,
        expected_digest: LABEL,
        digest: FE_DIGEST,
        bytes: 2 ** 31,
      });
      expect(machine.read(`state/${record}`)).toBe(`starrocks-fe ${LABEL} ${FE_DIGEST}\n`);
      const isAsked = machine
        .said('calls')
        ?.includes('update|--memory|2147483648|--memory-swap|4294967296|starrocks-fe|');
      expect(isAsked).toBe(record === 'live' || 'no-update' in docker);
    });

    it('recreates the container if a restart is to bring back the old settings', async () => {
      const { machine, session, settle, seen } = await running();
      await session.run(settle);
      machine.set('next', LABEL);
      await session.run({ kind: 'activate', ...seen, expected_digest: FE_DIGEST, digest: LABEL });
      expect(machine.changes).toEqual([expect.stringContaining('--force-recreate|starrocks-fe|')]);
      expect(machine.read('state/live')).toBe('');
    });
  },
);

it('the observed machine state includes the content of conf files that differ', () => {
  const facts = [
    ['text', `${CONF}\nqe_slow_log_ms = 1\n`],
    ['machine', '1024\n1790000000\n1790000000'],
    ['end', ''],
  ];
  const answer = facts.map(([name, text = '']) => `${name} ${text.length}\n${text}\n`).join('');
  const machine = new Machine('dash');
  const seen = { stdout: Buffer.from(`\nseen\n${answer}`), stderr: '', exitCode: 0 };
  expect(
    parseObservedMachine(machine.host, cluster, seen, Date.now()).differing_file_texts,
  ).toEqual({
    [CONF]: 'qe_slow_log_ms = 1\n',
  });
  machine.remove();
});
