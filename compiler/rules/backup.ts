import type { Backups } from '../contract/cluster-json.ts';
import type { Finding } from '../diagnostics/finding.ts';
import { keys } from '../schema/cluster-yaml.ts';
import { settle } from '../schema/settings.ts';
import { checkBucketLines, hasKeys, isPlaced, NOWHERE } from './bucket.ts';
import type { Draft } from './draft.ts';

export function backupOf({ backup }: Draft): Backups | null {
  if (backup === undefined) return null;
  const { location, databases, ...others } = settle(keys.backup, backup);
  const names = [...new Set(databases.filter(name => name !== null))];
  return { location: location ?? '', ...others, ...(names.length > 0 && { databases: names }) };
}

export function checkBackup({ backup }: Draft): Finding[] {
  if (backup?.location === undefined) return [];
  const { at } = backup.location;
  const refuse = (message: string, hint: string): Finding[] => [{ code: 'E_BACKUP', at, message, hint }];
  // This program takes the keys from the run, so those in `properties` do not count.
  const secrets = { ...backup, properties: [] };
  return [
    ...checkBucketLines(backup, 'A backup'),
    ...(isPlaced(backup) ? [] : refuse(...NOWHERE)),
    ...(hasKeys(secrets)
      ? []
      : refuse(
          'A backup needs the keys of its bucket, because this program writes there too.',
          'Name the variables with the keys: `secrets: { aws.s3.access_key: BACKUP_ACCESS_KEY, aws.s3.secret_key: BACKUP_SECRET_KEY }`.',
        )),
  ];
}
