/** Reads the users, grants, views and settings of a backup of any format. */
import { parseJson } from '#compiler/contract/read-cluster-json.ts';
import { BACKUP_FILE_NAMES, type BackupManifest } from '../decide/manifest.ts';
import { NO_DEFINITIONS } from '../definitions/definitions.ts';
import { isClusterDefinitions } from '../definitions/definitions-schema.ts';
import type { SavedDefinitions } from '../definitions/restore-definitions.ts';
import { parseDefinitionsScript } from './definitions-script.ts';

type BackupFormat = BackupManifest['format'];

export const definitionsFileOf = (format: BackupFormat): string =>
  format === 1 ? BACKUP_FILE_NAMES.definitions : BACKUP_FILE_NAMES.catalog;

const LIMITS_OF_FORMAT_1 =
  'Version 0.3.0 made this backup. It knows no colocation, no numbers of replicas, no global variables and no properties of users.';

/**
 * Parses definitions.sql (format 1) or definitions.json (format 2). A lost or broken file becomes an entry of `untold`,
 * because the data can still be restored.
 * @param text null if the bucket has lost the file
 */
export function parseSavedDefinitions(format: BackupFormat, text: string | null): SavedDefinitions {
  if (format === 1 && text !== null) {
    const script = { definitions: parseDefinitionsScript(text), limits: LIMITS_OF_FORMAT_1 };
    return { definitions: NO_DEFINITIONS, script };
  }

  const parsed = parseJson(text ?? '');
  if (isClusterDefinitions(parsed)) {
    // Release 0.4.0 wrote the statement of a task after its schedule, with the secrets in it.
    const notKept = parsed.notKept.map(object => ({
      ...object,
      what: object.what.replace(/(\(PERIODICAL.*?): .*/s, '$1)'),
    }));
    return { definitions: { ...parsed, notKept }, script: null };
  }

  const lost = {
    what: 'users, grants, views or settings',
    why: 'the bucket does not have them as they were written',
  };
  return { definitions: { ...NO_DEFINITIONS, untold: [lost] }, script: null };
}
