import type { SourceSetting } from './ledger.ts';

/** `fe` is an FE of which the file does not say more; `leader` founds the cluster. */
export type ImportedRole = 'fe' | 'leader' | 'follower' | 'observer' | 'be' | 'cn';

/** A node of StarRocks in the file of another tool. */
export interface ImportedServer {
  readonly role: ImportedRole;
  readonly address: string;
  /** The part of the file that gives it this role: `fe_servers`, `group be`. */
  readonly origin: string;
  /** Its own settings, then those that it shares with others. */
  readonly settings: readonly SourceSetting[];
}

/** The file cannot be imported. The message is a sentence for the user. */
export class ImportError extends Error {}

const words: readonly (readonly [ImportedRole, RegExp])[] = [
  ['fe', /^(fe|front|frontend)s?\d*$/i],
  ['leader', /^(leader|master)s?$/i],
  ['follower', /^followers?$/i],
  ['observer', /^observers?$/i],
  ['be', /^(be|back|backend)s?\d*$/i],
  ['cn', /^(cn|compute|computenode)s?\d*$/i],
];

/** Returns the role that a whole word names: `backup` and `bench` do not match `be`. */
export const roleFromWord = (word: string): ImportedRole | undefined => words.find(([, form]) => form.test(word))?.[0];

export const isFeRole = (role: ImportedRole): boolean => role !== 'be' && role !== 'cn';

export const nodeKindOfRole = (role: ImportedRole): 'fe' | 'be' | 'cn' =>
  role === 'be' || role === 'cn' ? role : 'fe';

/** Reads the key `role` of an FE. */
export function feRoleFromWord(word: string): ImportedRole | undefined {
  const role = roleFromWord(word);
  return role !== undefined && isFeRole(role) ? role : undefined;
}
