/*
 * StarRocks shows secrets as asterisks, so a storage volume's comment records what was set:
 *
 *   Set by starrocks-ha PROPERTIES_HASH SALT KEYS_HASH [replaced1:VARIABLES_HASH:SALT:KEYS_HASH]...
 *
 * Each `replaced1` (format 1) keeps the salt and hash that the comment had before a rotation, newest first. It counts only
 * for the environment variables of that rotation, so a commit that has named other variables can be reverted.
 */
import { createHash } from 'node:crypto';
import { newSalt, REMEMBERED_SECRETS, slowHash } from '../../../base/safe-text/secret-hash.ts';
import type { StorageVolume } from '../../../planner/world/nodes/status-rows.ts';

type Values = Readonly<Record<string, string>>;

export interface VolumeValues {
  readonly properties: Values;
  /** Secret values by property name; null if some are missing from the environment, which only read-only runs allow. */
  readonly secrets: Values | null;
  /** The environment variables of the secrets, by property name. */
  readonly variables?: Values;
  /** The person wants these secrets even if a deploy has replaced them. */
  readonly revertsSecrets?: boolean;
}

const SET_BY = 'Set by starrocks-ha ';

const sortedJson = (values: Values): string =>
  JSON.stringify(Object.entries(values).toSorted(([a], [b]) => (a < b ? -1 : 1)));

const shortHash = (values: Values): string =>
  createHash('sha256').update(sortedJson(values)).digest('hex').slice(0, 16);

const wordsOf = (comment: string): string[] =>
  comment.startsWith(SET_BY) ? comment.slice(SET_BY.length).split(' ') : [];

const replacedWord = ({ variables = {} }: VolumeValues, salt: string, hash: string): string =>
  ['replaced1', shortHash(variables), salt, hash].join(':');

function standsForKeys(word: string, values: VolumeValues): boolean {
  const [, , salt = ''] = word.split(':');
  return word === replacedWord(values, salt, slowHash(sortedJson(values.secrets ?? {}), salt));
}

/** Compares a volume with the properties of a run and, if the run knows them, with its keys. */
export function compareWithComment(
  comment: string,
  values: VolumeValues,
): Pick<StorageVolume, 'is_up_to_date' | 'keys_of_run'> {
  const [properties, salt = '', hash, ...replaced] = wordsOf(comment);
  const hasProperties = properties === shortHash(values.properties);

  if (values.secrets === null || hash === slowHash(sortedJson(values.secrets), salt))
    return { is_up_to_date: hasProperties };
  if (Object.keys(values.secrets).length === 0) return { is_up_to_date: false };

  const isOutdated =
    values.revertsSecrets !== true && replaced.some(word => standsForKeys(word, values));
  return isOutdated
    ? { is_up_to_date: hasProperties, keys_of_run: 'outdated' }
    : { is_up_to_date: false, keys_of_run: 'new' };
}

/** Returns the comment of a volume that gets these values. @param before its comment so far; '' for a new volume */
export function commentAfterChange(before: string, values: VolumeValues): string {
  const [, oldSalt = '', oldHash = '', ...earlier] = wordsOf(before);
  const replaced = [...(oldHash === '' ? [] : [replacedWord(values, oldSalt, oldHash)]), ...earlier]
    .filter(word => !standsForKeys(word, values))
    .slice(0, REMEMBERED_SECRETS);

  const salt = newSalt();
  const hash = values.secrets === null ? '' : slowHash(sortedJson(values.secrets), salt);
  return SET_BY + [shortHash(values.properties), salt, hash, ...replaced].join(' ');
}
