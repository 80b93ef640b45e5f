import { beforeEach, expect, it, onTestFinished, vi } from 'vitest';
import { unknownWithCause } from '#compiler/base/known-or-unknown.ts';
import { prepareMachines } from '#deploy/cli/prepare-machines.ts';
import { evaluateAllMachineConditions } from '#deploy/diagnose/machine-checks.ts';
import type { MachineChange } from '#deploy/planner/conditions/condition.ts';
import type { ObservedMachine } from '#deploy/planner/world/machines/observed-machine.ts';
import type {
  ExaminedMachine,
  MachineCheckResults,
} from '#deploy/run/machines/machine-examiner.ts';
import { ChatServer } from '../../chats/server.ts';
import { Project } from '../../e2e/project.ts';
import { desired, examined, wellMachine } from '../planner/conditions/examined.ts';
import { cluster } from '../planner/plan/worlds.ts';
import { atTerminal } from './terminal.ts';

const RUN = { run: 'run 7', actor: 'you', commit: '', since: '' };

/** One machine with these facts. */
function machine(
  facts: Readonly<Record<string, string>>,
  more: Partial<ObservedMachine> = {},
  of = desired,
): MachineCheckResults {
  const one = examined(facts, { ...wellMachine(), ...more }, of);
  return {
    machines: [{ ...one, conditionResults: evaluateAllMachineConditions(one) }],
    errorsByAddress: new Map(),
  };
}

const lacking = machine({ swappiness: '60', docker_restarts_at_boot: 'disabled' });
const made: MachineChange[] = [];
const preparer = (fails = '') => ({
  look: async () => machine({}),
  recordWarnings: () => [],
  generatedFolder: 'none',
  make: async (
    _machine: Pick<ExaminedMachine, 'host' | 'machine'>,
    changes: readonly MachineChange[],
  ) => {
    if (fails !== '' && JSON.stringify(changes).includes(fails)) return 'no space left';
    made.push(...changes);
    return null;
  },
});

const terminal = atTerminal({ question: /\[y\/N\] $/ });

beforeEach(() => {
  made.length = 0;
});

it('preparing machines lists every change, asks once, and makes the changes after a yes', async () => {
  terminal.answers = ['y'];
  expect(await prepareMachines(preparer(), lacking, {})).not.toBeNull();
  expect(terminal.said).toMatch(
    /Let Docker start at boot\n.*vm\.swappiness = 0\n.* write \/etc\/sysctl\.d\/90-starrocks\.conf\nMake these changes on 1 machine, as root\? /s,
  );
  expect(made).toEqual([
    { kind: 'run', commandWords: ['systemctl', 'enable', 'docker'] },
    { kind: 'setting', name: 'vm.swappiness', value: '0' },
  ]);
});

it('only `doctor --fix` closes folders, after listing them; a deploy does not offer it', async () => {
  const open = machine({ open_folders: '/opt/starrocks-ha/state/fe recorded own member ;' });
  expect(await prepareMachines(preparer(), open, { yes: true })).toBeNull();
  expect(made).toEqual([]);

  terminal.answers = ['y'];
  await prepareMachines(preparer(), open, { fix: true });
  expect(terminal.said).toMatch(/\/opt\/starrocks-ha\/state\/fe\n.*Make these changes/s);
  expect(made).toEqual([
    { kind: 'run', commandWords: ['chmod', 'o=', '/opt/starrocks-ha/state/fe'] },
  ]);
});

const WITHOUT_DOCKER = { docker: unknownWithCause('not-installed', 'docker is not installed') };

it.each([
  ['none', true],
  ['own', false],
])(
  "preparing machines with the Docker settings '%s' lists live-restore and its file: %s",
  async (docker_conf, isListed) => {
    await prepareMachines(preparer(), machine({ docker_conf }, WITHOUT_DOCKER), { yes: true });
    const names = ['Install Docker', 'live-restore', '/etc/docker/daemon.json'];
    expect(names.map(name => terminal.said.includes(name))).toEqual([true, isListed, isListed]);
    expect(JSON.stringify(made).includes('live-restore')).toBe(isListed);
  },
);

it('preparing machines changes nothing on a machine with too little memory for its nodes', async () => {
  const small = machine({ swappiness: '60' }, { ...WITHOUT_DOCKER, memory_bytes: 2 ** 31 });
  expect([await prepareMachines(preparer(), small, { yes: true }), made]).toEqual([null, []]);
  expect(terminal.said).toMatch(/^No machine was prepared\..*need\s+3\s+GiB/s);
});

it.each(['n', ''])('preparing machines changes nothing after the answer %j', async no => {
  terminal.answers = [no];
  expect([await prepareMachines(preparer(), lacking, {}), made]).toEqual([null, []]);
});

it('preparing machines in CI changes nothing without --yes', async () => {
  vi.stubEnv('CI', 'true');
  expect([await prepareMachines(preparer(), lacking, {}), made]).toEqual([null, []]);
  await prepareMachines(preparer(), lacking, { yes: true });
  expect(made).toHaveLength(2);
});

it('preparing machines skips a machine that another run has locked', async () => {
  const locked = machine({ swappiness: '60' }, { lock: RUN });
  expect([await prepareMachines(preparer(), locked, { yes: true }), made, terminal.said]).toEqual([
    null,
    [],
    '',
  ]);
});

it('preparing machines lists the ports that clients need, once it has opened a firewall for the other machines', async () => {
  await prepareMachines(preparer(), lacking, { yes: true });
  expect(terminal.said).not.toContain('clients');
  const shut = machine({ firewall: 'ufw ', shut_out: 'yes' }, {}, cluster([{ proxy: '' }, {}]));
  await prepareMachines(preparer(), shut, { yes: true });
  expect(terminal.said).toMatch(
    /^Nothing was opened to clients\..*\n +3306, 8030, 8040, (8080, )?9030 on 10\.0\.0\.1$/m,
  );
});

it('preparing machines reports a change that fails, and still makes the other changes', async () => {
  await prepareMachines(preparer('systemctl'), lacking, { yes: true });
  expect(terminal.said).toContain('10.0.0.1: Let Docker start at boot: no space left');
  expect(made).toHaveLength(1);
});

it('preparing machines tells the team, also if a change fails', async () => {
  await using chats = await ChatServer.start();
  const project = new Project('');
  onTestFinished(() => project.remove());
  project.compile(
    'cluster: shop\nstarrocks: { version: 4.1.8 }\nmaster_host: 10.0.0.1\nhosts: [10.0.0.1, 10.0.0.2, 10.0.0.3]\nnotify: TEAM_WEBHOOK\n',
  );
  vi.stubEnv('TEAM_WEBHOOK', chats.addressOf('json'));
  for (const name of ['no_proxy', 'NO_PROXY']) vi.stubEnv(name, '*');

  for (const fails of ['', 'swappiness'])
    await prepareMachines({ ...preparer(fails), generatedFolder: project.generated }, lacking, {
      yes: true,
    });

  expect(chats.received.map(({ body }) => body)).toMatchObject([
    { command: 'doctor --fix', outcome: 'changed', details: [expect.stringContaining('Docker')] },
    { outcome: 'failed' },
  ]);
});
