/** Reads the users, grants, views and settings of a backup of any format. */
import { parseJson } from '#compiler/contract/read-cluster-json.ts';
import { NO_DEFINITIONS } from '../../features/backup/definitions/definitions.ts';
import { isClusterDefinitions } from '../../features/backup/definitions/definitions-schema.ts';
import type { SavedDefinitions } from '../../features/backup/definitions/restore-definitions.ts';
import { parseLegacyScript } from './definitions-script.ts';

/**
 * Parses definitions.sql (format 1) or definitions.json (format 2). A lost or broken file becomes an entry of `untold`,
 * because the data can still be restored.
 * @param text null if the bucket has lost the file
 */
export function parseSavedDefinitions(format: 1 | 2, text: string | null): SavedDefinitions {
  if (format === 1 && text !== null)
    return { definitions: NO_DEFINITIONS, fromLegacyScript: parseLegacyScript(text) };

  const parsed = parseJson(text ?? '');
  if (isClusterDefinitions(parsed)) {
    // Release 0.4.0 wrote the statement of a task after its schedule, with the secrets in it.
    const notKept = parsed.notKept.map(object => ({
      ...object,
      what: object.what.replace(/(\(PERIODICAL.*?): .*/s, '$1)'),
    }));
    return { definitions: { ...parsed, notKept }, fromLegacyScript: null };
  }

  const lost = {
    what: 'users, grants, views or settings',
    why: 'the bucket does not have them as they were written',
  };
  return { definitions: { ...NO_DEFINITIONS, untold: [lost] }, fromLegacyScript: null };
}
