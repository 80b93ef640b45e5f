import { once } from 'node:events';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { ContainerRoot } from './container.ts';

let container: ContainerRoot;
beforeEach(() => {
  container = new ContainerRoot();
  container.wholeMetadata();
  container.write('be/storage/cluster_id', '7-3.3.0');
});
afterEach(() => container.remove());

it.each([
  ['fe', 'fe', '0'],
  ['be', 'be', '0'],
  ['cn', 'be', 'cn'],
] as const)(
  'a %s starts although its container has kept the pid file of the last start',
  async (kind, home, index) => {
    container.beEnv({ BE_INDEX: index });
    container.write(`${home}/bin/${kind}.pid`, '57\n');
    container.program(
      `${home}/bin/start_${kind}.sh`,
      `#!/bin/sh\n[ ! -e "\${0%/*}/${kind}.pid" ] || exit 1\nexit 42\n`,
    );

    expect(await once(container.start(`${home}-entrypoint.sh`).child, 'exit')).toEqual([42, null]);
  },
);

it('an FE whose script would force all logs to the console keeps its log files, and shows why its JVM ends', async () => {
  container.write('fe/log/fe.out', 'an earlier start\n');
  container.program(
    'fe/bin/start_fe.sh',
    `#!/bin/sh
home=\${0%/bin/*}
case $* in
  *--logconsole*) echo "sys_log_to_console = true" >>"$home/conf/fe.conf" ;;
  *) exec >>"$home/log/fe.out" 2>&1 ;;
esac
echo 'Invalid maximum heap size' >&2
exit 42
`,
  );

  const { child, log } = container.start('fe-entrypoint.sh');
  expect(await once(child, 'exit')).toEqual([42, null]);
  expect(container.read('fe/conf/fe.conf')).not.toContain('sys_log_to_console');
  await expect.poll(log).toContain('Invalid maximum heap size');
  expect(log()).not.toContain('an earlier start');
});
