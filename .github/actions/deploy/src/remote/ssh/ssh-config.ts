import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { homedir, hostname, userInfo } from 'node:os';
import { join } from 'node:path';

/** An SSH server, as cluster.yaml or a person names it. */
export interface SshDestination {
  readonly host: string;
  readonly port: number;
  readonly user?: string;
}

/** The settings of ~/.ssh/config for one destination. `proxyCommand` and `identityFiles` still have their tokens. */
export interface SshSettings {
  /** The name that was asked for. */
  readonly alias: string;
  readonly hostName: string;
  readonly hostKeyAlias: string | null;
  readonly user: string;
  readonly port: number;
  readonly proxyJump: string | null;
  readonly proxyCommand: string | null;
  readonly identityFiles: readonly string[];
  readonly identityAgent: string | null;
  /** The files that `ssh` has read. */
  readonly files: readonly string[];
}

/** `Match exec` may run a program that never ends. */
const ASK_LIMIT_MS = 20_000;

/** `Match exec` and `ProxyCommand` put names into shell commands unquoted, and ours come from the repository. */
const isPlainWord = (name: string): boolean => /^[\w:][\w.:@-]*$/.test(name);

export const sshConfigPath = (): string => join(homedir(), '.ssh', 'config');

/** Returns null for a user id without an account, as in some containers. */
function localAccount(): { readonly username: string; readonly homedir: string; readonly uid: number } | null {
  try {
    return userInfo();
  } catch {
    return null;
  }
}

/** `ssh` ignores HOME, where this program finds keys and host keys. These options make both mean the same ~/.ssh. */
export const sshConfigOptions = (): string[] =>
  homedir() !== localAccount()?.homedir && existsSync(sshConfigPath()) ? ['-F', sshConfigPath()] : [];

/** Programs never start in the repository: a relative path would find its files, and on Windows even `ssh` would. */
export const outsideRepository = (): { readonly cwd: string } => ({ cwd: homedir() });

type Printed = Readonly<Record<'stdout' | 'stderr', string>>;

/** Runs an `ssh` that connects to nothing. Returns its output; null if it is missing or fails. */
export const askOpenSsh = (args: readonly string[]): Promise<Printed | null> =>
  new Promise<Printed | null>(resolve => {
    const options = { ...outsideRepository(), timeout: ASK_LIMIT_MS };
    execFile('ssh', [...sshConfigOptions(), ...args], options, (error, stdout, stderr) =>
      resolve(error ? null : { stdout, stderr }),
    );
  }).catch(() => null);

/** Asks `ssh -G`. Without an answer, the settings are those of an empty file. */
export async function readSshSettings({
  host,
  port,
  user,
}: Pick<SshDestination, 'host'> & Partial<SshDestination>): Promise<SshSettings> {
  const given = [
    ...(port === undefined ? [] : ['-p', String(port)]),
    ...(user !== undefined && isPlainWord(user) ? ['-l', user] : []),
  ];
  const printed = isPlainWord(host) ? await askOpenSsh(['-vG', ...given, '--', host]) : null;
  const lines = printed?.stdout.split(/\r?\n/) ?? [];
  const all = (key: string) => lines.flatMap(line => (line.startsWith(`${key} `) ? line.slice(key.length + 1) : []));
  const first = (key: string) => all(key).find(value => value !== 'none') ?? null;
  return {
    alias: host,
    hostName: first('hostname') ?? host,
    hostKeyAlias: first('hostkeyalias'),
    user: user ?? first('user') ?? localAccount()?.username ?? '',
    port: Number(port ?? first('port') ?? 22),
    proxyJump: first('proxyjump'),
    proxyCommand: first('proxycommand'),
    identityFiles: all('identityfile'),
    identityAgent: first('identityagent'),
    files: printed?.stderr.match(/(?<=^debug1: Reading configuration data ).*/gm) ?? [],
  };
}

/**
 * Fills in the tokens of ssh_config(5), such as %h.
 * @returns null if the text needs a user name that a shell would read as more than text
 */
export function expandSshTokens(
  text: string,
  { alias, hostName, hostKeyAlias, port, user }: SshSettings,
): string | null {
  if (!isPlainWord(user) && text.match(/%./g)?.includes('%r')) return null;
  const account = localAccount();
  const values: Readonly<Record<string, string | number | undefined>> = {
    '%%': '%',
    '%d': homedir(),
    '%h': hostName,
    '%i': account?.uid,
    '%k': hostKeyAlias ?? alias,
    '%L': hostname().split('.')[0],
    '%l': hostname(),
    '%n': alias,
    '%p': port,
    '%r': user,
    '%u': account?.username,
  };
  return text.replace(/%./g, token => String(values[token] ?? token));
}
