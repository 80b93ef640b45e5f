import { DeployError } from '../error.ts';
import { problemText } from '../report/problem-text.ts';
import { type HostKey, keyFingerprint, sshHostName } from '../ssh/known-hosts.ts';
import { type HostKeyMatch, matchHostKey, type ScannedHostKey } from './add-host-keys.ts';
import { askLine, canAsk } from './ask.ts';
import { readProjectAndUserKnownHosts } from './own-known-hosts.ts';

export interface SshAddress {
  readonly host: string;
  readonly port: number;
}

interface ConfirmedHostKeys {
  readonly keys: readonly ScannedHostKey[];
  /** `only shown`: nobody could be asked. `refused`: the person said no. */
  readonly said: 'yes' | 'only shown' | 'refused';
  /** False if some machine did not show its key. */
  readonly isComplete: boolean;
}

/**
 * Asks each machine for its host key, shows the fingerprints, and asks whether they are right.
 * @param yes the person has compared the fingerprints already
 */
export async function scanAndConfirmHostKeys<P extends SshAddress>(
  asked: readonly P[],
  fetch: (place: P) => Promise<HostKey>,
  { yes = false }: { readonly yes?: boolean },
): Promise<ConfirmedHostKeys> {
  const shown = await Promise.all(asked.map(place => scanHostKey(place, fetch)));
  const keys = shown.flatMap(one => ('key' in one ? [one] : []));
  // Scripts ignore ~/.ssh/known_hosts: only the project's file counts there.
  const own = !yes && canAsk() ? await readProjectAndUserKnownHosts('') : [];
  const judged = keys.map(one => ({ ...one, known: matchHostKey(own, one) }));
  for (const { host, port, key, known } of judged)
    process.stdout.write(
      `${sshHostName(host, port)}  ${key.type}  ${keyFingerprint(key.blob)}${MATCH_LABELS[known]}\n`,
    );
  for (const one of shown) if ('error' in one) process.stderr.write(`${problemText(one.error.problem)}\n`);
  const open = judged.filter(({ known }) => known !== 'same');
  const said = yes || open.length === 0 ? 'yes' : await confirmFingerprints(open);
  return { keys, said, isComplete: keys.length === shown.length };
}

const MATCH_LABELS: Record<HostKeyMatch, string> = {
  same: '  known to you',
  other: '  NOT the key in your ~/.ssh/known_hosts',
  none: '',
};

async function confirmFingerprints(keys: readonly ScannedHostKey[]): Promise<ConfirmedHostKeys['said']> {
  process.stdout.write(`To see the fingerprints on a machine itself, run there: ${fingerprintCommands(keys)}\n`);
  if (!canAsk()) return 'only shown';
  const which = keys.length === 1 ? 'it' : `all ${keys.length}`;
  const answer = await askLine(`Are these the machines' own fingerprints? Write "yes" to trust ${which}: `);
  return answer?.toLowerCase() === 'yes' ? 'yes' : 'refused';
}

/** Returns the shell commands that print the fingerprints of these key types on the machine itself. */
function fingerprintCommands(keys: readonly { readonly key: HostKey }[]): string {
  const kinds = new Set(keys.map(({ key }) => /ed25519|ecdsa|rsa/.exec(key.type)?.[0] ?? '*'));
  return [...kinds].map(kind => `ssh-keygen -lf /etc/ssh/ssh_host_${kind}_key.pub`).join('; ');
}

async function scanHostKey<P extends SshAddress>(
  place: P,
  fetch: (place: P) => Promise<HostKey>,
): Promise<ScannedHostKey | { readonly error: DeployError }> {
  try {
    return { host: place.host, port: place.port, key: await fetch(place) };
  } catch (error) {
    if (error instanceof DeployError) return { error };
    throw error;
  }
}
