import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { knownValue, NOT_READ, unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { findDowngradeBlockers } from '#deploy/remote/repository/earlier-settings.ts';
import { cluster, deployed, stopped } from '../../planner/plan/worlds.ts';
import { gitIn } from './git-in.ts';

const NAME = 'enable_binary_plain_delta_offset';
let folder: string;

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-one-way-'));
  mkdirSync(join(folder, 'generated/hosts/10.0.0.1'), { recursive: true });
  git('init', '-q', '-b', 'main');
  commit(`${NAME} = false`);
});
afterEach(() => rmSync(folder, { recursive: true }));

const git = (...args: string[]) => gitIn(folder, ...args);

function commit(line: string): void {
  writeFileSync(
    join(folder, 'generated/hosts/10.0.0.1/be.conf'),
    `sys_log_level = INFO\n${line}\n`,
  );
  git('add', '-A');
  git('commit', '-q', '--no-gpg-sign', '-m', 'another be.conf');
}

const asked: (readonly string[])[] = [];
async function found(from: string, to: string, value: string | null = 'false') {
  asked.length = 0;
  const [before, after] = [from, to].map(version => cluster([{}], { version }));
  if (before === undefined || after === undefined) throw new Error('two releases');
  const blockers = await findDowngradeBlockers(
    join(folder, 'generated'),
    after,
    deployed(before),
    async names => {
      asked.push(names);
      return value === null
        ? unknownWithReason('no answer')
        : knownValue(names.map(name => [name, value] as const));
    },
  );
  return blockers.known ? blockers.value : blockers.reason;
}

it('a BE setting that blocks a downgrade is found if it is on now, or was on in the git history', async () => {
  expect(await found('4.2.0', '4.1.9')).toEqual([]);
  expect(await found('4.2.0', '4.1.9', null)).toBe('no answer');
  // A BE prints true as 1.
  for (const on of ['true', '1']) expect(await found('4.2.0', '4.1.9', on)).toEqual([NAME]);
  commit(`${NAME} = true`);
  commit('');
  expect(await found('4.2.0', '4.1.9')).toEqual([NAME]);
});

it('BE settings are queried only for a downgrade to a series that cannot read their data format', async () => {
  commit(`${NAME} = true`);
  for (const [from, to] of [
    ['4.1.8', '4.2.0'],
    ['4.2.1', '4.2.0'],
    ['4.1.8', '4.0.16'],
  ] as const)
    expect([await found(from, to), asked]).toEqual([[], []]);
});

it('a BE that has crashed with the newer release is not asked, so that it can roll back', async () => {
  const crashed = stopped(
    deployed(cluster([{}], { version: '4.2.0' })),
    '10.0.0.1',
    'starrocks-be',
  );
  const older = cluster([{}], { version: '4.1.9' });
  expect(
    await findDowngradeBlockers(join(folder, 'generated'), older, crashed, async () => NOT_READ),
  ).toEqual(knownValue([]));
});
