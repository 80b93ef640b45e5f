import type { Given } from './ledger.ts';

/** `fe` is an FE of which the file does not say more; `leader` founds the cluster. */
export type Role = 'fe' | 'leader' | 'follower' | 'observer' | 'be' | 'cn';

/** A node of StarRocks in the file of another tool. */
export interface Server {
  readonly role: Role;
  readonly address: string;
  /** The part of the file that gives it this role: `fe_servers`, `group be`. */
  readonly origin: string;
  /** Its own settings, then those that it shares with others. */
  readonly settings: readonly Given[];
}

/** The file cannot be imported. The message is a sentence for the user. */
export class Unclear extends Error {}

const words: readonly (readonly [Role, RegExp])[] = [
  ['fe', /^(fe|front|frontend)s?\d*$/i],
  ['leader', /^(leader|master)s?$/i],
  ['follower', /^followers?$/i],
  ['observer', /^observers?$/i],
  ['be', /^(be|back|backend)s?\d*$/i],
  ['cn', /^(cn|compute|computenode)s?\d*$/i],
];

/** Returns the role that a whole word names: `backup` and `bench` do not match `be`. */
export const roleOf = (word: string): Role | undefined => words.find(([, form]) => form.test(word))?.[0];

export const isFe = (role: Role): boolean => role !== 'be' && role !== 'cn';

export const nodeKind = (role: Role): 'fe' | 'be' | 'cn' => (role === 'be' || role === 'cn' ? role : 'fe');

/** Reads the key `role` of an FE. */
export function feRoleOf(word: string): Role | undefined {
  const role = roleOf(word);
  return role !== undefined && isFe(role) ? role : undefined;
}
