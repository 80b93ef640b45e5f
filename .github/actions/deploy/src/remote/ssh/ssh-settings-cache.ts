import { readFile } from 'node:fs/promises';
import { readSshSettings, type SshDestination, type SshSettings } from './ssh-config.ts';

/** Lines that can treat machines differently without naming them. */
const MAY_DIFFER =
  /^\s*(match\b(?!\s+(final\s+)?all\s*$)|canonicalize|(include|identityagent)\b.*%)/im;

/**
 * Returns a test of whether these files of ssh_config(5) may say more about a host than about every host. It says yes
 * when in doubt, and then `ssh` decides.
 */
async function testOfOwnEntry(files: readonly string[]): Promise<(host: string) => boolean> {
  const texts = await Promise.all(files.map(file => readFile(file, 'utf8'))).catch(() => []);
  const text = texts.join('\n').replace(/["']/g, '');
  if (texts.length === 0 || MAY_DIFFER.test(text)) return () => true;

  const patterns = [...text.matchAll(/^\s*host\b(.*)/gim)]
    .flatMap(([, line = '']) => line.split(/[\s=,!]+/))
    .filter(pattern => pattern !== '*')
    .map(pattern => pattern.replace(/[^\w*]/g, '.').replace(/\*+/g, '.*'));
  const named = new RegExp(`^(${patterns.join('|')})$`, 'i');
  return host => named.test(host);
}

/**
 * Asks `ssh -G` once for each machine that has an entry, and once for all others together. Thirty calls would slow
 * `status` down for people who have no use for them.
 */
export class SshSettingsCache {
  readonly #byServer = new Map<string, Promise<SshSettings>>();
  /** The first answer for each port and user, and whether it also holds for another host. */
  readonly #firstAnswers = new Map<string, Promise<FirstAnswer>>();

  get(server: SshDestination): Promise<SshSettings> {
    const key = JSON.stringify([server.host, server.port, server.user]);
    const settings = this.#byServer.get(key) ?? this.#read(server);
    this.#byServer.set(key, settings);
    return settings;
  }

  async #read(server: SshDestination): Promise<SshSettings> {
    const { host, port, user } = server;
    const key = JSON.stringify([port, user]);
    const first = this.#firstAnswers.get(key) ?? askFirst(server);
    this.#firstAnswers.set(key, first);

    const { settings, holdsFor } = await first;
    if (settings.alias === host) return settings;
    return holdsFor(host) ? { ...settings, alias: host, hostName: host } : readSshSettings(server);
  }
}

interface FirstAnswer {
  readonly settings: SshSettings;
  readonly holdsFor: (host: string) => boolean;
}

async function askFirst(server: SshDestination): Promise<FirstAnswer> {
  const settings = await readSshSettings(server);

  const { alias, hostName, proxyJump, proxyCommand, files } = settings;
  const mayHaveEntry = await testOfOwnEntry(files);
  const isGeneral =
    hostName === alias && (proxyJump ?? proxyCommand) === null && !mayHaveEntry(alias);
  return { settings, holdsFor: host => isGeneral && !mayHaveEntry(host) };
}
