import { now } from '../process/clock.ts';
import type { BackupStatement } from './backup-statement.ts';
import { askBucket, type BucketFolder, writeObject } from './bucket-access.ts';
import type { ClusterState } from './cluster-state.ts';
import type { FrontendProcess } from './frontend-process.ts';
import type { Table } from './rows.ts';
import { analyzing, SqlError } from './sql-error.ts';

/** A place for backups (Repository.java). */
export interface Repository extends BucketFolder {
  readonly id: number;
  readonly name: string;
  /** ms */
  readonly created: number;
}

const folderOf = ({ name }: Pick<Repository, 'name'>): string => `__starrocks_repository_${name}`;

export const snapshotFolder = (repository: Repository, snapshot: string): string =>
  `${folderOf(repository)}/__ss_${snapshot}/`;

/** Throws SqlError if there is none of this name. */
export function repositoryOf({ repositories }: ClusterState, name: string): Repository {
  const found = repositories?.find(one => one.name === name);
  if (found === undefined) throw analyzing(`Repository [${name}] does not exist`);
  return found;
}

/** The stand-in speaks only S3, and believes every other storage. */
export const isBucket = ({ location }: BucketFolder): boolean => /^s3a?:/i.test(location);

type Created = BackupStatement & { readonly kind: 'createRepository' };

/** Writes a file to the new place, as the leader does before it accepts a repository. Throws SqlError if that fails. */
export async function checkRepository(fe: FrontendProcess, statement: Created): Promise<void> {
  const { repository: name, location, params } = statement;
  if (!isBucket({ location, params })) return;
  const info = `${folderOf({ name })}/__repo_info`;
  // A repository that is there is only read (Repository.initRepositoryInternal).
  const known = await askBucket(fe, { location, params }, 'GET', info).catch(() => null);
  if (known?.status === 200) return;
  const refusal = await writeObject(fe, { location, params }, info, `{"name":"${name}"}`);
  if (refusal !== null) throw new SqlError(`Failed to create repository: ${refusal}`);
}

/** Returns the state after a statement about repositories; throws SqlError with StarRocks' text (RepositoryMgr.java). */
export function alterRepositories(
  state: ClusterState,
  statement: BackupStatement & { readonly kind: 'createRepository' | 'dropRepository' },
  isUsed: (name: string) => boolean,
): ClusterState {
  const { repositories = [] } = state;
  const { repository: name } = statement;
  const there = repositories.some(one => one.name === name);
  if (statement.kind === 'dropRepository') {
    if (!there) throw new SqlError('Repository does not exist');
    if (isUsed(name))
      throw new SqlError('Backup or restore job is running on this repository. Can not drop it');
    return { ...state, repositories: repositories.filter(one => one.name !== name) };
  }
  if (there)
    throw new SqlError(
      `Failed to create repository: repository with same name already exist: ${name}`,
    );
  const { location, params } = statement;
  const repository: Repository = { id: state.next_id, name, location, params, created: now() };
  return { ...state, next_id: state.next_id + 1, repositories: [...repositories, repository] };
}

/** Rows of SHOW REPOSITORIES, without keys. */
export const repositoryRows = (
  { repositories = [] }: ClusterState,
  time: (ms: number) => string,
): Table => ({
  columns: ['RepoId', 'RepoName', 'CreateTime', 'IsReadOnly', 'Location', 'Broker', 'ErrMsg'],
  rows: repositories.map(({ id, name, created, location }) => [
    String(id),
    name,
    time(created),
    'false',
    location,
    '',
    'NULL',
  ]),
});
