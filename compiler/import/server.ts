import type { ImportedFileSetting } from './ledger.ts';

/**
 * The role of a server in an imported file. `fe` is an FE whose exact role the file does not give. `leader` becomes
 * `master_host`, the FE that creates the cluster.
 */
export type ImportedRole = 'fe' | 'leader' | 'follower' | 'observer' | 'be' | 'cn';

/** A node of StarRocks in the file of another tool. */
export interface ImportedServer {
  readonly role: ImportedRole;
  readonly address: string;
  /** The part of the file that gives it this role: `fe_servers`, `group be`. */
  readonly sourceSection: string;
  /** The server's own settings, followed by those that it shares with other servers. */
  readonly settings: readonly ImportedFileSetting[];
}

/** The file cannot be imported. The message is a sentence for the user. */
export class ImportError extends Error {}

const ROLE_WORDS: readonly (readonly [ImportedRole, RegExp])[] = [
  ['fe', /^(fe|front|frontend)s?\d*$/i],
  ['leader', /^(leader|master)s?$/i],
  ['follower', /^followers?$/i],
  ['observer', /^observers?$/i],
  ['be', /^(be|back|backend)s?\d*$/i],
  ['cn', /^(cn|compute|computenode)s?\d*$/i],
];

/** Returns the role that a whole word names: `backup` and `bench` do not match `be`. */
export const roleFromWord = (word: string): ImportedRole | undefined =>
  ROLE_WORDS.find(([, pattern]) => pattern.test(word))?.[0];

export const isFeRole = (role: ImportedRole): boolean => role !== 'be' && role !== 'cn';

export const nodeKindOfRole = (role: ImportedRole): 'fe' | 'be' | 'cn' =>
  role === 'be' || role === 'cn' ? role : 'fe';

/** Reads the key `role` of an FE. */
export function feRoleFromWord(word: string): ImportedRole | undefined {
  const role = roleFromWord(word);
  return role !== undefined && isFeRole(role) ? role : undefined;
}
