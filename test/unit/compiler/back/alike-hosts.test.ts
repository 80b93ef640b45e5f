import { expect, it } from 'vitest';
import { compile } from '#compiler/compile.ts';

const compiled = (hosts: readonly string[], founder: string, more = '') =>
  compile({
    file: 'cluster.yaml',
    text: `cluster: analytics\nstarrocks: { version: 4.1.8 }\nmaster_host: ${founder}\nhosts: [${hosts}]\n${more}\n`,
    previous: null,
  });

/** The files of the machines, and the lines of their digests. */
function textsOf(hosts: readonly string[], founder: string): Record<string, unknown> {
  const { files } = compiled(hosts, founder);
  if (files === null) throw new Error('The sample does not compile.');
  const digests = files.get('digests.txt')?.text.split('\n').sort();
  return {
    ...Object.fromEntries([...files].filter(([path]) => path.startsWith('hosts/'))),
    digests,
  };
}

it.each([
  ['IPv4 addresses', ['10.0.0.1', '10.0.0.2', '10.0.0.3']],
  ['IPv6 addresses', ['"fd00::1"', '"fd00::2"', '"fd00::3"']],
  ['names', ['db-1', 'db-2', 'db-3']],
])('identical hosts compile to the same files in any order of `hosts`, with %s', (_, hosts) => {
  const [founder = ''] = hosts;
  expect(textsOf(hosts.toReversed(), founder)).toEqual(textsOf(hosts, founder));
});

it('an invalid value in `defaults` is reported even if the first host overrides it', () => {
  const hosts = ['{ address: 10.0.0.1, resources: { memory: 64G } }', '10.0.0.2', '10.0.0.3'];
  const { diagnostics } = compiled(hosts, '10.0.0.1', 'defaults: { resources: { memory: 62M } }');
  expect(diagnostics.map(({ code }) => code)).toEqual(['E_MEMORY']);
});

it('an invalid value of one host is reported even if the hosts before it use only the defaults', () => {
  const hosts = ['10.0.0.1', '10.0.0.2', '{ address: 10.0.0.3, resources: { memory: 62M } }'];
  expect(compiled(hosts, '10.0.0.1').diagnostics.map(({ code }) => code)).toEqual(['E_MEMORY']);
});
