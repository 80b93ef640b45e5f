import { spawnSync } from 'node:child_process';
import { readdirSync, readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { machineOperations } from '#deploy/planner/world/machine-operations.ts';
import { OBSERVE_SCRIPT } from '#deploy/remote/machine/observation/observation.ts';
import { PROBE_SCRIPT } from '#deploy/remote/machine/observation/probe.ts';
import { SESSION_SCRIPT_WITH_ALL_OPERATIONS } from '#deploy/remote/machine/session/session.ts';
import { usual } from './usual-commands.ts';

const program = 'shellcheck';
const installed = spawnSync(program, ['--version']).status === 0;
const scripts = (folder: string): string[] =>
  readdirSync(folder, { recursive: true, encoding: 'utf8' }).flatMap(name =>
    name.endsWith('.sh') ? [`${folder}/${name}`] : [],
  );
const onHosts = scripts('.github/actions/deploy/src');
const inContainers = scripts('compiler/scripts');

it('shell scripts for hosts and for containers are found in the repository', () => {
  expect([onHosts, inContainers].filter(all => all.length === 0)).toEqual([]);
});

it('the session script has a function for each operation on a machine', () => {
  const functions = [...SESSION_SCRIPT_WITH_ALL_OPERATIONS.matchAll(/^do_(\w+)\(\)/gm)].map(
    ([, name]) => name,
  );
  // remote/starrocks/object-storage/storage-check.ts carries this one out.
  const kinds = Object.keys(machineOperations).filter(kind => kind !== 'tryVolume');
  expect(functions.sort()).toEqual(
    [...kinds, 'logs', 'markDeploy', 'record', 'writeBackups', 'writeRestores'].sort(),
  );
});

describe.skipIf(!installed)('the scripts of hosts and containers (by shellcheck)', () => {
  const isPart = (file: string) =>
    [SESSION_SCRIPT_WITH_ALL_OPERATIONS, PROBE_SCRIPT, OBSERVE_SCRIPT].some(whole =>
      whole.includes(readFileSync(file, 'utf8')),
    );
  // Shellcheck cannot see that take_arguments sets the variables that it names, but it knows that of `read`.
  const session = SESSION_SCRIPT_WITH_ALL_OPERATIONS.replace(
    /^( +)take_arguments /gm,
    '$1read -r ',
  );
  it.each([
    ...onHosts
      .filter(file => !isPart(file))
      .map(file => ['dash', file, readFileSync(file)] as const),
    ['dash', 'a whole session', Buffer.from(session)] as const,
    ['dash', 'a whole observation', Buffer.from(OBSERVE_SCRIPT)] as const,
    ['dash', 'a whole probe', Buffer.from(PROBE_SCRIPT)] as const,
    ...inContainers.map(file => ['bash', file, readFileSync(file)] as const),
  ])('have no findings as %s: %s', (shell, _, input) => {
    const { stdout, status } = spawnSync(program, [`--shell=${shell}`, '-'], {
      encoding: 'utf8',
      input,
    });
    expect(stdout).toBe('');
    expect(status).toBe(0);
  });
});

it.each(onHosts)(
  'the host script %s uses no here-document, which older bash reads as empty on a full disk',
  file => {
    // bash before 5.1 writes each of them to a file: on a full disk it would read nothing, and go on.
    expect(readFileSync(file, 'utf8')).not.toContain('<<');
  },
);

it.each(onHosts)(
  'the host script %s silences a file that it cannot open before it tries to',
  file => {
    // The shell opens files from left to right, and complains at once.
    expect(readFileSync(file, 'utf8').match(/ <"[^"]*" 2>\/dev\/null/g)).toBeNull();
  },
);

it.each(Object.keys(usual))('the manual says that a machine needs %s', name => {
  const page = readFileSync('.github/actions/deploy/docs/requirements.md', 'utf8').replace(
    /\s+/g,
    ' ',
  );
  expect(/## Software .*? ## /.exec(page)?.[0]).toMatch(new RegExp(`\\b${name}\\b`));
});
