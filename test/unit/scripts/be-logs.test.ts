import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { ContainerRoot } from './container.ts';

const INFO = 'I20261226 07:47:17.087239 1 starrocks_be.cpp:237] BRPC server bind to host';
const FATAL = 'F20261226 07:49:09.475435 1 starrocks_main.cpp:248] read write test file failed';
const FRAME = '    @          0x29fce91 (starrocks_be+0x29fce90)';

let c: ContainerRoot;
beforeEach(() => {
  c = new ContainerRoot();
  c.write('be/storage/cluster_id', '7-4.1.8');
  c.write('be/log/.mounted', '');
});
afterEach(() => c.remove());

describe.each([
  ['be', '0'],
  ['cn', 'cn'],
])('the log of a %s', (kind, index) => {
  /** Starts a node that does this, after it has chosen its log as StarRocks' script does. */
  function start(program: string): ReturnType<ContainerRoot['start']> {
    c.beEnv({ BE_INDEX: index });
    c.program(`be/bin/start_${kind}.sh`, '#!/bin/bash\nexec "${0%/*}/start_backend.sh" "$@"\n');
    c.program(
      'be/bin/start_backend.sh',
      `#!/bin/bash\nif [ "$1" = --logconsole ]; then\n    export GLOG_logtostderr=1\nfi\n${program}\n`,
    );
    return c.start('be-entrypoint.sh');
  }

  it("goes into StarRocks' files, and into the container's log too", async () => {
    const { log, ended } = start('env | grep ^GLOG_');
    await ended;
    expect(log().match(/^GLOG_.*/gm)).toEqual(['GLOG_alsologtostderr=1']);
  });

  it("keeps console-only crash output in a file on the machine, and the container ends with the crash's exit code", async () => {
    for (const _start of [1, 2]) {
      const { log, ended } = start(
        `printf '%s\\n' '${INFO}' '${FATAL}' '${FRAME}' >&2; ulimit -c 0; kill -ABRT $$`,
      );
      expect(await ended).toBe(134);
      expect(log().split('\n').slice(-4)).toEqual([INFO, FATAL, FRAME, '']);
    }
    expect(c.read(`be/log/${kind}.out`)).toBe(`${FATAL}\n${FRAME}\n`.repeat(2));
  });

  it('has its console output file rotated at a start when that file exceeds 10 MiB', async () => {
    const full = 'x'.repeat(10 * 2 ** 20 + 1);
    c.write(`be/log/${kind}.out`, full);
    await start('echo again').ended;
    expect([c.read(`be/log/${kind}.out`), c.read(`be/log/${kind}.out.1`).length]).toEqual([
      'again\n',
      full.length,
    ]);
  });

  it('shows why the start failed also where the log folder cannot be written', async () => {
    c.write(`be/log/${kind}.out/in-the-way`, '');
    const { log, ended } = start(`echo '${FATAL}'; exit 255`);
    expect(await ended).toBe(255);
    expect(log()).toContain(FATAL);
  });

  it('includes the last lines that the node writes after SIGTERM', async () => {
    const stops =
      "trap 'sleep 0.2; echo stopped; exit 0' TERM; echo runs; while :; do sleep 0.05; done";
    const { child, log, ended } = start(stops);
    await expect.poll(log, { timeout: 5000 }).toContain('runs\n');
    child.kill('SIGTERM');
    expect(await ended).toBe(0);
    expect(log()).toMatch(/stopped\n$/);
  });
});
