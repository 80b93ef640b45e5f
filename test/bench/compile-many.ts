import { compile } from '#compiler/compile.ts';
import { compilerOf, hasCommit } from '../unit/compiler/back/released-compiler.ts';
import { median, seconds, shown } from './median.ts';

/** A file of plain addresses, three of which carry FEs. */
export function manyHosts(count: number, release = '3.3.18'): string {
  const address = (index: number) =>
    `10.${Math.floor(index / 62_500)}.${Math.floor(index / 250) % 250}.${(index % 250) + 1}`;
  const entries = Array.from({ length: count }, (_, index) =>
    index < 3 ? `  - { address: ${address(index)}, fe: follower }` : `  - ${address(index)}`,
  );
  return `cluster: big
starrocks: { version: ${release} }
master_host: ${address(0)}
defaults: { fe: none }
hosts:
${entries.join('\n')}
`;
}

const RELEASE_0_2_0 = '5cab4ed';

/** The two take turns and count processor time, so that other work on the machine does not decide. */
async function besideRelease(): Promise<string> {
  if (!hasCommit(RELEASE_0_2_0)) return 'beside 0.2.0: this clone does not have its commit';
  const input = { file: 'cluster.yaml', text: manyHosts(1000), previous: null };
  const compilers = [compile, await compilerOf(RELEASE_0_2_0)];
  const rounds = Array.from({ length: 20 }, () =>
    compilers.map(one => {
      const before = process.cpuUsage();
      if (one(input).files === null) throw new Error('the sample does not compile');
      const { user, system } = process.cpuUsage(before);
      return (user + system) / 1e6;
    }),
  );
  const [now = [], then = []] = compilers.map((_, at) =>
    rounds.map(round => round[at] ?? 0).sort((a, b) => a - b),
  );
  return `1,000 hosts beside 0.2.0: ${(median(now) / median(then)).toFixed(2)} times its processor time of ${shown(then)}`;
}

/** Compiling 100 hosts, and 1,000: the ratio is 10 when it is linear. */
export async function compileMany(): Promise<string[]> {
  const took = async (count: number) => {
    const text = manyHosts(count);
    return seconds(5, () => {
      const { files } = compile({ file: 'cluster.yaml', text, previous: null });
      if (files === null) throw new Error('the sample does not compile');
    });
  };
  const beside = await besideRelease();
  const small = await took(100);
  const large = await took(1000);
  return [
    `100 hosts: ${shown(small)}`,
    beside,
    `1,000 hosts: ${shown(large)}, ${(median(large) / median(small)).toFixed(1)} times as long`,
    `memory at its height: ${(process.resourceUsage().maxRSS / 1024).toFixed(0)} MiB`,
  ];
}
