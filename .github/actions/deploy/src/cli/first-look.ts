import { userInfo } from 'node:os';
import { $ } from 'zx/core';
import { DeployError } from '../error.ts';
import {
  type NewMachineFacts,
  newMachineCommand,
  parseNewMachine,
  suggestedLoginUser,
} from '../machine/new-machine.ts';
import { newSshCounters } from '../ssh/counters.ts';
import type { SshCredentials } from '../ssh/credentials.ts';
import type { HostKey } from '../ssh/known-hosts.ts';
import { execOnce } from '../ssh/reach.ts';
import type { ScannedHostKey } from './add-host-keys.ts';
import { loadUserKeys } from './own-keys.ts';

/** Short, so that a machine that is off does not hold up the first setup. */
export const FIRST_CONTACT_TIMEOUT_S = 8;

interface SshConfig {
  readonly hostname: string;
  readonly user: string;
  readonly port: number;
}

export interface NewMachinesProbe {
  /** A user who can log in to every machine that answered; null if none was found. */
  readonly user: string | null;
  /** The machines that let this user in, by address. */
  readonly machines: ReadonlyMap<string, NewMachineFacts>;
}

/**
 * Returns where and how the person's own `ssh` would log in: what ~/.ssh/config says, or its defaults.
 * @param host as the person calls it, because that file knows a machine by its alias and not by its address
 */
export async function resolveSshConfig(host: string): Promise<SshConfig> {
  // `ssh -G` only prints the settings, and connects to nothing.
  const settings = (await $({ nothrow: true, quiet: true })`ssh -G -- ${host}`).stdout;
  return {
    hostname: /^hostname (\S+)$/m.exec(settings)?.[1] ?? host,
    user: /^user (\S+)$/m.exec(settings)?.[1] ?? userInfo().username,
    port: Number(/^port (\d+)$/m.exec(settings)?.[1] ?? 22),
  };
}

/**
 * Logs in to new machines and looks at their disks and rights. Changes nothing there.
 * @param users who may be able to log in, the most likely first
 */
export async function probeNewMachines(
  keys: readonly ScannedHostKey[],
  users: readonly string[],
): Promise<NewMachinesProbe> {
  const credentials = await loadUserKeys(undefined).catch(() => null);
  const [first] = keys;
  if (credentials === null || first === undefined) return { user: null, machines: new Map() };
  const wanted = [...users];
  for (const user of wanted) {
    const said = await probeNewMachine(first, user, credentials);
    const other = suggestedLoginUser(said);
    if (other !== undefined && !wanted.includes(other)) wanted.push(other);
    if (parseNewMachine(said) === null) continue;
    const all = await Promise.all(
      keys.map(async key => [key.host, parseNewMachine(await probeNewMachine(key, user, credentials))] as const),
    );
    return { user, machines: new Map(all.flatMap(([host, seen]) => (seen === null ? [] : [[host, seen] as const]))) };
  }
  return { user: null, machines: new Map() };
}

/** @returns the output of the probe; '' if the login or the command fails */
async function probeNewMachine(
  { host, port, key }: ScannedHostKey,
  user: string,
  credentials: SshCredentials,
): Promise<string> {
  const access = { address: host, host, port, user, sudo: false, bastion: null, host_key: pinOf(key) };
  try {
    const { stdout, stderr } = await execOnce(access, newMachineCommand, {
      credentials,
      knownHosts: [],
      counters: newSshCounters(),
      signal: AbortSignal.timeout(2 * FIRST_CONTACT_TIMEOUT_S * 1000),
      limitSeconds: FIRST_CONTACT_TIMEOUT_S,
      timeoutMs: FIRST_CONTACT_TIMEOUT_S * 1000,
      maxBytes: 2 ** 20,
    });
    return `${stdout}\n${stderr}`;
  } catch (error) {
    if (error instanceof DeployError) return '';
    throw error;
  }
}

const pinOf = ({ type, blob }: HostKey): string => `${type} ${blob.toString('base64')}`;
