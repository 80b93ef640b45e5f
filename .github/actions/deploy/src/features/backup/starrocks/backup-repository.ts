import { resolveS3Endpoint, withPathStyle } from '#compiler/contract/s3-endpoint.ts';
import {
  FIRST_RELEASES_MASKING_BUCKET_KEYS,
  isAtLeast,
  releaseWithoutBuild,
  seriesOf,
} from '#compiler/releases/release-table.ts';
import { DeployError } from '../../../base/error.ts';
import { sqlName } from '../../../base/sql-name.ts';
import { usesMachineCredentials } from '../../../remote/starrocks/object-storage/object-storage.ts';
import type { FrontendUpload } from '../../../remote/starrocks/object-storage/storage-check.ts';
import type { VolumeSettings } from '../../../remote/starrocks/object-storage/storage-volume.ts';
import type { ClusterSql } from '../../../remote/starrocks/session/cluster-sql.ts';
import { propertyList, sqlLiteral } from '../../../remote/starrocks/session/quoting.ts';
import { SqlFailure } from '../../../remote/starrocks/session/sql-failure.ts';

/**
 * Returns the properties that StarRocks needs to reach the bucket.
 * @param isByPath the bucket answers at a path-style address, and may have no host name of its own
 */
export function repositoryProperties(
  settings: VolumeSettings,
  isByPath: boolean,
): Readonly<Record<string, string>> {
  const declared = {
    ...settings.properties,
    ...(!usesMachineCredentials(settings) && settings.secrets),
  };
  const properties = resolveS3Endpoint(declared, 'backup');
  return isByPath ? withPathStyle(properties) : properties;
}

/** @throws DeployError if an FE of this release would write the bucket's keys into its logs */
export function refuseIfReleaseLogsBucketKeys(release: string, settings: VolumeSettings): void {
  const version = releaseWithoutBuild(release);
  const fixInSeries = FIRST_RELEASES_MASKING_BUCKET_KEYS.find(
    fix => seriesOf(fix) === seriesOf(version),
  );
  const newestFix = FIRST_RELEASES_MASKING_BUCKET_KEYS.at(-1) ?? version;
  const masksKeys = isAtLeast(version, fixInSeries ?? newestFix);
  if (masksKeys || usesMachineCredentials(settings)) return;

  throw new DeployError({
    code: 'E_BACKUP',
    message: `StarRocks ${version} writes the keys of the bucket into its log, so no backup was begun.`,
    hint: `Upgrade to ${fixInSeries ?? FIRST_RELEASES_MASKING_BUCKET_KEYS[0]} or later. Or let the machines log in to the bucket themselves: \`aws.s3.use_instance_profile: true\` under \`backup.properties\`.`,
  });
}

export const sameFolder = (a: string, b: string): boolean =>
  a.replace(/\/+$/, '') === b.replace(/\/+$/, '');

/**
 * Registers the bucket as a backup repository in StarRocks. An existing repository is dropped and created again,
 * because StarRocks can neither show nor change its access keys; this deletes nothing in the bucket. A repository that
 * a running job uses stays as it is.
 * @throws DeployError, with the access keys removed from its message
 */
export async function recreateRepository(
  sql: Pick<ClusterSql, 'query'>,
  name: string,
  settings: VolumeSettings,
  isByPath: boolean,
): Promise<void> {
  const repositories = await sql.query('SHOW REPOSITORIES');
  const existing = repositories.find(row => row['RepoName'] === name);
  if (existing !== undefined) {
    try {
      await sql.query(`DROP REPOSITORY ${sqlName(name)}`);
    } catch (error) {
      if (!(error instanceof SqlFailure)) throw error;
      if (error.kind === 'refused' && sameFolder(existing['Location'] ?? '', settings.location))
        return;
      if (error.kind !== 'does-not-exist') throw error;
    }
  }

  const properties = propertyList(repositoryProperties(settings, isByPath));
  try {
    await sql.query(
      `CREATE REPOSITORY ${sqlName(name)} WITH BROKER ON LOCATION ${sqlLiteral(settings.location)} PROPERTIES (${properties})`,
    );
  } catch (error) {
    if (!(error instanceof SqlFailure)) throw error;
    // The repository exists, which is fine: the first answer was lost, so the statement was sent twice.
    if (error.kind === 'already-exists') return;
    throw error.without(Object.values(settings.secrets ?? {}));
  }
}

/** The leader uploads one object when it creates a repository in an empty folder (Repository.initRepository). */
export function uploadByFrontend(
  sql: Pick<ClusterSql, 'query'>,
  settings: VolumeSettings,
): FrontendUpload {
  const name = 'starrocks_ha_probe';
  return async (location, isByPath) => {
    await recreateRepository(sql, name, { ...settings, location }, isByPath);
    await sql.query(`DROP REPOSITORY ${sqlName(name)}`);
    return `__starrocks_repository_${name}/__repo_info`;
  };
}
