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
