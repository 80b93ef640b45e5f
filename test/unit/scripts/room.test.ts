import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import {
  type LoadLimit,
  loadLimitOfStartScript,
  STARROCKS_LOAD_LIMIT,
} from '#deploy/planner/world/disks/load-limit.ts';
import { ContainerRoot } from './container.ts';

let container: ContainerRoot;

beforeEach(() => {
  container = new ContainerRoot();
  container.wholeMetadata();
});

afterEach(() => container.remove());

async function startFrontend(): Promise<void> {
  container.start('fe-entrypoint.sh');
  await expect.poll(() => container.starts.length, { timeout: 5000, interval: 20 }).toBe(1);
}

describe("the limits at which an FE's start script lets the leader refuse loads", () => {
  const OWN_LINE = 'storage_usage_hard_limit_percent = 90';

  const SAVED = 'format 1 80 53687091200';
  const valuesOf = ({ percent, reserve_bytes }: LoadLimit) => [`${percent}`, `${reserve_bytes}`];

  it('are those that a deploy expects of it', () => {
    expect(valuesOf(loadLimitOfStartScript(159 * 2 ** 30))).toEqual(['25', `${8 * 2 ** 30}`]);
    expect(loadLimitOfStartScript(160 * 2 ** 30)).toBe(STARROCKS_LOAD_LIMIT);
  });

  it.each([
    ['leave 8 GiB on a small disk', null, 159, '', ['25', `${8 * 2 ** 30}`]],
    ["stay StarRocks' own on a large disk, where those leave more", null, 160, '', []],
    ['are those that a deploy has saved', SAVED, 1000, '', ['80', '53687091200']],
    ['ignore a damaged file', `${SAVED}\nhttp_port = 1`, 40, '', ['25', `${8 * 2 ** 30}`]],
    ['stay those of `fe_conf`', SAVED, 40, OWN_LINE, ['90']],
  ])('%s', async (_, saved, gibibytes, line, values) => {
    container.feEnv({});
    if (saved !== null) container.write('run/state/fe/load-limit', `${saved}\n`);
    container.write('run/conf/fe/fe.conf', `${line}\n`);
    container.program(
      'bin/df',
      `#!/bin/sh\necho Filesystem Blocks\necho /dev/sda ${gibibytes * 2 ** 20} 1 1 1% /\n`,
    );

    await startFrontend();

    expect(
      container.read('fe/conf/fe.conf').match(/(?<=^storage_usage_hard_limit_\w+ = )\d+/gm) ?? [],
    ).toEqual(values);
  });
});

describe.each(['fe', 'be'] as const)('core files of the %s', kind => {
  it.each([
    ['are off by default', {}, '-c 0'],
    ['keep the limit that cluster.yaml declares', { KEEPS_CORE_LIMIT: '1' }, ''],
  ])('%s', async (_, env, limit) => {
    container[`${kind}Env`](env);
    // The test's own limit may be 0 already, so the script's `ulimit` only says what it was told, and the script ends early.
    const script = `run/bin/${kind}-entrypoint.sh`;
    const replaced = `ulimit() { printf %s "$*" >${container.path('limit')}; }; lay_conf() { exit 0; }; main "$@"`;
    container.program(
      script,
      container.read(script).replace(/^main "\$@"$/m, () => replaced),
    );
    container.write('limit', '');

    expect([await container.start(`${kind}-entrypoint.sh`).ended, container.read('limit')]).toEqual(
      [0, limit],
    );
  });
});
