import { execFile } from 'node:child_process';
import { existsSync } from 'node:fs';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { homedir, hostname, tmpdir, userInfo } from 'node:os';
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
  /** The port at `hostName`. */
  readonly port: number;
  readonly proxyJump: string | null;
  readonly proxyCommand: string | null;
  readonly proxyUseFdpass: boolean;
  readonly identityFiles: readonly string[];
  readonly identityAgent: string | null;
  /** The files that `ssh` has read. */
  readonly files: readonly string[];
  /** Why `ssh` has rejected its files; null if it has read them, or is not installed. */
  readonly rejection: string | null;
}

export const isRenamedBySshConfig = ({
  alias,
  hostName,
}: Pick<SshSettings, 'alias' | 'hostName'>): boolean =>
  hostName.toLowerCase() !== alias.toLowerCase();

/** `Match exec` may run a program that never ends. */
const ASK_LIMIT_MS = 20_000;

/** `Match exec` and `ProxyCommand` put names into shell commands unquoted, and ours come from the repository. */
const isPlainWord = (name: string): boolean => /^[\w:][\w.:@-]*$/.test(name);

export const sshConfigPath = (): string => join(homedir(), '.ssh', 'config');

/** Returns null for a user id without an account, as in some containers. */
function localAccount(): {
  readonly username: string;
  readonly homedir: string;
  readonly uid: number;
} | null {
  try {
    return userInfo();
  } catch {
    return null;
  }
}

/** `ssh` ignores HOME, where this program finds keys and host keys. These options make both mean the same ~/.ssh. */
export const sshConfigOptions = (): string[] =>
  homedir() !== localAccount()?.homedir && existsSync(sshConfigPath())
    ? ['-F', sshConfigPath()]
    : [];

/** Programs never start in the repository: a relative path would find its files, and on Windows even `ssh` would. */
export const outsideRepository = (): { readonly cwd: string } => ({ cwd: homedir() });

interface OpenSshOutput {
  readonly stdout: string;
  readonly stderr: string;
  /** The first complaint of an `ssh` that has failed; otherwise null. */
  readonly failure: string | null;
}

const firstComplaint = (stderr: string): string =>
  stderr.split(/\r?\n/).find(line => !/^(debug\d:|OpenSSH_|$)/.test(line)) ?? 'it gave no answer';

/** Runs an `ssh` that connects to nothing. Returns its output; null if it is missing. */
export const askOpenSsh = (args: readonly string[]): Promise<OpenSshOutput | null> =>
  new Promise<OpenSshOutput | null>(resolve => {
    const options = { ...outsideRepository(), timeout: ASK_LIMIT_MS };
    execFile('ssh', [...sshConfigOptions(), ...args], options, (error, stdout, stderr) =>
      resolve(
        error?.code === 'ENOENT'
          ? null
          : { stdout, stderr, failure: error && firstComplaint(stderr) },
      ),
    );
  }).catch(() => null);

/**
 * Whether ~/.ssh/config sets `Port 22` for this destination. `ssh -G` also prints 22 where no Port is set, so this asks
 * again with a file that has another default.
 */
async function setsPort22(destination: readonly string[]): Promise<boolean> {
  const folder = await mkdtemp(join(tmpdir(), 'starrocks-ha-'));
  try {
    const file = join(folder, 'config');
    await writeFile(file, `Include "${sshConfigPath().replaceAll('\\', '/')}"\nPort 1\n`);
    return /^port 22\r?$/m.test(
      (await askOpenSsh(['-GN', '-F', file, ...destination]))?.stdout ?? '',
    );
  } finally {
    await rm(folder, { recursive: true, force: true });
  }
}

/**
 * Asks `ssh -G`. Without an answer, the settings are those of an empty file. HostName and Port name one place, such as
 * a forwarded port of a gateway. So a Port replaces the given `port` if, and only if, a HostName replaces `host`.
 */
export async function readSshSettings({
  host,
  port,
  user,
}: Pick<SshDestination, 'host'> & Partial<SshDestination>): Promise<SshSettings> {
  const userOption = user !== undefined && isPlainWord(user) ? ['-l', user] : [];
  const output = isPlainWord(host) ? await askOpenSsh(['-vGN', ...userOption, '--', host]) : null;

  const lines = output?.stdout.split(/\r?\n/) ?? [];
  const valuesOf = (key: string) =>
    lines.flatMap(line => (line.startsWith(`${key} `) ? line.slice(key.length + 1) : []));
  const firstValueOf = (key: string) => valuesOf(key).find(value => value !== 'none') ?? null;

  const names = { alias: host, hostName: firstValueOf('hostname') ?? host };
  const portOfFile = Number(firstValueOf('port') ?? 22);
  const takesPortOfFile =
    port === undefined ||
    port === portOfFile ||
    (isRenamedBySshConfig(names) &&
      (portOfFile !== 22 || (await setsPort22([...userOption, '--', host]).catch(() => true))));

  return {
    ...names,
    hostKeyAlias: firstValueOf('hostkeyalias'),
    user: user ?? firstValueOf('user') ?? localAccount()?.username ?? '',
    port: takesPortOfFile ? portOfFile : port,
    proxyJump: firstValueOf('proxyjump'),
    proxyCommand: firstValueOf('proxycommand'),
    proxyUseFdpass: firstValueOf('proxyusefdpass') === 'yes',
    rejection: output?.failure ?? null,
    identityFiles: valuesOf('identityfile'),
    identityAgent: firstValueOf('identityagent'),
    files: output?.stderr.match(/(?<=^debug1: Reading configuration data ).*/gm) ?? [],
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
