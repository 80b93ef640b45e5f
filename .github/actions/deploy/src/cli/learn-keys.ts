import { DeployError } from '../error.ts';
import { problemText } from '../report/problem-text.ts';
import { fingerprint, type HostKey, hostName } from '../ssh/known-hosts.ts';
import { type KnownAs, knownAs, type SeenKey } from './add-host-keys.ts';
import { ask, canAsk } from './ask.ts';
import { ownKnownHosts } from './own-known-hosts.ts';

export interface Place {
  readonly host: string;
  readonly port: number;
}

interface Learnt {
  readonly keys: readonly SeenKey[];
  /** `only shown`: nobody could be asked. `refused`: the person said no. */
  readonly said: 'yes' | 'only shown' | 'refused';
  /** False if some machine did not show its key. */
  readonly isComplete: boolean;
}

/**
 * Asks each machine for its host key, shows the fingerprints, and asks whether they are right.
 * @param yes the person has compared the fingerprints already
 */
export async function learnKeys<P extends Place>(
  asked: readonly P[],
  fetch: (place: P) => Promise<HostKey>,
  { yes = false }: { readonly yes?: boolean },
): Promise<Learnt> {
  const shown = await Promise.all(asked.map(place => shownBy(place, fetch)));
  const keys = shown.flatMap(one => ('key' in one ? [one] : []));
  // Scripts ignore ~/.ssh/known_hosts: only the project's file counts there.
  const own = !yes && canAsk() ? await ownKnownHosts('') : [];
  const judged = keys.map(one => ({ ...one, known: knownAs(own, one) }));
  for (const { host, port, key, known } of judged)
    process.stdout.write(`${hostName(host, port)}  ${key.type}  ${fingerprint(key.blob)}${WORDS[known]}\n`);
  for (const one of shown) if ('error' in one) process.stderr.write(`${problemText(one.error.problem)}\n`);
  const open = judged.filter(({ known }) => known !== 'same');
  const said = yes || open.length === 0 ? 'yes' : await confirmed(open);
  return { keys, said, isComplete: keys.length === shown.length };
}

const WORDS: Record<KnownAs, string> = {
  same: '  known to you',
  other: '  NOT the key in your ~/.ssh/known_hosts',
  none: '',
};

async function confirmed(keys: readonly SeenKey[]): Promise<Learnt['said']> {
  process.stdout.write(`To see the fingerprints on a machine itself, run there: ${onMachine(keys)}\n`);
  if (!canAsk()) return 'only shown';
  const which = keys.length === 1 ? 'it' : `all ${keys.length}`;
  const answer = await ask(`Are these the machines' own fingerprints? Write "yes" to trust ${which}: `);
  return answer?.toLowerCase() === 'yes' ? 'yes' : 'refused';
}

/** Returns the shell commands that print the fingerprints of these key types on the machine itself. */
function onMachine(keys: readonly { readonly key: HostKey }[]): string {
  const kinds = new Set(keys.map(({ key }) => /ed25519|ecdsa|rsa/.exec(key.type)?.[0] ?? '*'));
  return [...kinds].map(kind => `ssh-keygen -lf /etc/ssh/ssh_host_${kind}_key.pub`).join('; ');
}

async function shownBy<P extends Place>(
  place: P,
  fetch: (place: P) => Promise<HostKey>,
): Promise<SeenKey | { readonly error: DeployError }> {
  try {
    return { host: place.host, port: place.port, key: await fetch(place) };
  } catch (error) {
    if (error instanceof DeployError) return { error };
    throw error;
  }
}
