/** A line of known_hosts: the names of a machine, and its key. */
interface Line {
  readonly names: string;
  readonly key: string;
}

/** Skips comments. The deploy itself refuses lines that are invalid. */
const linesOf = (text: string): Line[] =>
  text.split(/\r\n|\n|\r/).flatMap(line => {
    const words = line.trim().split(/\s+/);
    if (words[0] === '' || words[0]?.startsWith('#') === true) return [];
    const at = words[0]?.startsWith('@') === true ? 2 : 1;
    return [{ names: words.slice(0, at).join(' '), key: words.slice(at, at + 2).join(' ') }];
  });

/**
 * Returns one sentence for added and one for removed host keys. The deploy trusts any machine that has an added key.
 * @param fingerprint returns the fingerprint of a key's base64 text
 */
export function describeHostKeyChanges(
  before: string,
  after: string,
  fingerprint: (base64: string) => string,
): string[] {
  const [old, now] = [linesOf(before), linesOf(after)];
  const added = without(now, old);
  const gone = without(old, now);
  const text = ({ names, key }: Line) => {
    const [type = '', base64 = ''] = key.split(' ');
    return `${names} (${type} ${fingerprint(base64)})`;
  };
  return [
    ...(added.length === 0
      ? []
      : [
          `The deploy would trust other host keys: ${added.map(text).join(', ')}. A machine with such a key receives the commands of the deploy. Compare each key with \`ssh-keygen -lf /etc/ssh/ssh_host_ed25519_key.pub\` there.`,
        ]),
    ...(gone.length === 0 ? [] : [`The deploy would no longer trust the host keys ${gone.map(text).join(', ')}.`]),
  ];
}

const without = (all: readonly Line[], others: readonly Line[]): Line[] =>
  all.filter(one => !others.some(other => other.names === one.names && other.key === one.key));
