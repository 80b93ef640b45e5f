import { execFileSync } from 'node:child_process';
import { readFileSync } from 'node:fs';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { renderBeConf } from '#compiler/emit/conf.ts';
import { ContainerRoot } from './container.ts';

let container: ContainerRoot;

beforeEach(() => {
  container = new ContainerRoot();
  container.write('be/storage/cluster_id', '7-4.1.10');
});

afterEach(() => container.remove());

it.each([
  ['by default', '4.1.10', {}, false, ['true']],
  ['not while a deploy has noted a reader', '4.1.10', {}, true, ['false']],
  ['beside such a note if be_conf asks', '4.1.10', { enable_http_auth: 'true' }, true, ['true']],
  ['not if be_conf declines', '4.1.10', { enable_http_auth: 'false' }, false, ['false']],
  ['not in a release without it', '4.1.2', {}, false, []],
])('a BE starts with the login of its HTTP port %s', async (_, release, conf, hasReader, lines) => {
  container.write('run/conf/be/be.conf', renderBeConf(conf, null, release));
  if (hasReader) container.write('run/state/be/readers', 'format 1 10.0.9.9\n');
  if (!lines.includes('true')) container.write('run/state/be/has-login', '');

  container.start('be-entrypoint.sh');
  await expect.poll(() => container.starts.length, { timeout: 5000, interval: 20 }).toBe(1);

  expect(container.read('be/conf/be.conf').match(/(?<=^enable_http_auth = ).*/gm) ?? []).toEqual(
    lines,
  );
  expect(container.exists('run/state/be/has-login')).toBe(lines.includes('true'));
});

it.each([
  ['The requested URL returned error: 401', 22, 0],
  ['The requested URL returned error: 500', 22, 22],
  ['Failed to connect to localhost port 4010', 7, 7],
])('the health check of a BE judges "%s"', async (message, code, verdict) => {
  container.program('bin/curl', `#!/bin/sh\necho 'curl: (${code}) ${message}' >&2\nexit ${code}\n`);
  expect(await container.start('be-health-check.sh').ended).toBe(verdict);
});

it.each([
  ['a Prometheus between two scrapes', 0, 90_000, 300, '8040 10.0.9.9'],
  ['no BE that stalls in a clone', 2_500_000, 90_000, 300, ''],
  ['no loader', 0, 600, 90_000, ''],
])('the readers of metrics include %s', (_, queued, sent, received, found) => {
  const observe = readFileSync(
    new URL(
      '../../../.github/actions/deploy/src/remote/machine/observation/observe.sh',
      import.meta.url,
    ),
    'utf8',
  );
  const script = `has_program() { :; }; fact() { printf %s "$2"; }; ss() { cat; }
${/^report_downloads\(\) \{$.*?^\}$/ms.exec(observe)?.[0]}
report_downloads ' 8040 '`;
  const input = `0 ${queued} 10.0.0.1:8040 10.0.9.9:41000
\t cubic bytes_acked:${sent} bytes_received:${received} lastsnd:900\n`;
  expect(execFileSync('sh', ['-c', script], { input, encoding: 'utf8' })).toBe(found);
});
