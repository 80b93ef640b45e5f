import type { ClusterState, User } from './cluster-state.ts';
import { SqlError } from './sql-error.ts';
import type { Statement } from './statement.ts';

/** One of the privileges is enough; an empty list needs none. */
export interface Need {
  readonly on: string;
  /** Names of all objects of its kind, as GRANT writes them. */
  readonly all?: string;
  readonly privileges: readonly string[];
}

export const onSystem = (...privileges: readonly string[]): Need => ({ on: 'SYSTEM', privileges });
const onVolume = (volume: string, privilege: string): Need => ({
  on: `STORAGE VOLUME ${volume}`,
  all: VOLUMES,
  privileges: [privilege],
});
export const onTable = (
  { database, table }: { database: string; table: string },
  privilege: string,
): Need => ({
  on: `TABLE ${table}`,
  all: `ALL TABLES IN DATABASE ${database}`,
  privileges: [privilege],
});

const VOLUMES = 'ALL STORAGE VOLUMES';

/** Throws SqlError if the user lacks a privilege (AuthorizerStmtVisitor.java). */
export function authorize(state: ClusterState, name: string, statement: Statement): void {
  const need = needOf(statement, name);
  if (need.privileges.length > 0 && !need.privileges.some(one => may(state, name, one, need)))
    throw denied(state.users[name], need);
}

/** Lists in information_schema leave out tables on which the user has no right. */
export const seesTable = (
  state: ClusterState,
  name: string,
  table: { database: string; table: string },
): boolean => may(state, name, 'ANY', onTable(table, 'ANY'));

/** SHOW BACKUP asks this for the tables of each job. */
export const mayExport = (
  state: ClusterState,
  name: string,
  table: { database: string; table: string },
): boolean => may(state, name, 'EXPORT', onTable(table, 'EXPORT'));

/** Everybody else sees no volume at all. */
export const seesVolumes = (state: ClusterState, name: string): boolean =>
  may(state, name, 'ANY', { on: VOLUMES, all: VOLUMES });

/** The roles that are in force for this user: only after SET DEFAULT ROLE, or if CREATE USER named them. */
export const activeRoles = (user: User | undefined): readonly string[] => user?.default_roles ?? [];

/** Nobody can grant NODE and GRANT by themselves: they belong to built-in roles (AuthorizationMgr.initBuiltinRoles). */
function may(
  state: ClusterState,
  name: string,
  privilege: string,
  { on, all }: Pick<Need, 'on' | 'all'>,
): boolean {
  const user = state.users[name];
  const roles = activeRoles(user);
  if (roles.includes('root')) return true;
  if (privilege === 'NODE') return roles.includes('cluster_admin');
  if (privilege === 'GRANT' || privilege === 'IMPERSONATE') return roles.includes('user_admin');
  if (roles.includes('db_admin')) return true;
  const grants = [...(user?.grants ?? []), ...roles.flatMap(role => state.roles[role] ?? [])].map(
    grant => grant.replace(/ WITH GRANT OPTION$/, ''),
  );
  const objects = [on, all].filter(object => object !== undefined);
  if (privilege === 'ANY')
    return grants.some(grant => objects.some(object => grant.endsWith(` ON ${object}`)));
  return objects.some(object => grants.includes(`${privilege} ON ${object}`));
}

function needOf(statement: Statement, name: string): Need {
  switch (statement.kind) {
    case 'select':
    case 'killQuery':
    case 'nothing':
    case 'setSession':
    case 'thinTables':
    case 'writeQuorums':
    case 'showVolumes':
    case 'showWarehouses':
    case 'databaseNames':
    case 'use':
    case 'whoAmI':
    case 'partitionVersions':
    case 'clusterSnapshots':
    case 'clusterSnapshotJobs':
      return onSystem();
    case 'askCatalog':
    case 'changeCatalog':
      return statement.need;
    case 'executeAs':
      return { on: `USER ${statement.user}`, privileges: ['IMPERSONATE'] };
    case 'describeTable':
      return onTable(statement, 'ANY');
    case 'countPartitions':
      return onSystem();
    case 'createRepository':
    case 'dropRepository':
    case 'showRepositories':
    case 'showSnapshot':
    case 'dropSnapshot':
    case 'cancelBackup':
    case 'restore':
    case 'cancelRestore':
    case 'backup':
    case 'showBackup':
    case 'showRestore':
      return onSystem('REPOSITORY');
    case 'quorumScript':
    case 'versionScript':
    case 'snapshotsOn':
      return onSystem('OPERATE');
    case 'createVolume':
      return onSystem('CREATE STORAGE VOLUME');
    case 'alterVolume':
    case 'defaultVolume':
      return onVolume(statement.volume, 'ALTER');
    case 'dropVolume':
      return onVolume(statement.volume, 'DROP');
    case 'describeVolume':
      return onVolume(statement.volume, 'ANY');
    case 'createDatabase':
      return { on: 'CATALOG default_catalog', privileges: ['CREATE DATABASE'] };
    case 'dropDatabase':
      return { on: `DATABASE ${statement.database}`, privileges: ['DROP'] };
    case 'createTable':
      return { on: `DATABASE ${statement.database}`, privileges: ['CREATE TABLE'] };
    case 'renameTable':
    case 'swapTables':
      return onTable(statement, 'ALTER');
    case 'dropTable':
      return onTable(statement, 'DROP');
    case 'insertRow':
      return onTable(statement, 'INSERT');
    case 'checksum':
    case 'countRows':
      return onTable(statement, 'SELECT');
    case 'setPassword':
      return statement.user === null || statement.user === name ? onSystem() : onSystem('GRANT');
    case 'showFrontends':
    case 'showBackends':
    case 'showComputeNodes':
      return onSystem('OPERATE', 'NODE');
    case 'showBlacklist':
    case 'addToBlacklist':
    case 'removeFromBlacklist':
      return onSystem('BLACKLIST');
    case 'showTablet':
    case 'showProc':
    case 'showConfig':
    case 'replicaStatus':
    case 'beSettings':
    case 'beMetrics':
    case 'beValues':
    case 'runningBeValues':
    case 'setConfig':
    case 'persistConfig':
      return onSystem('OPERATE');
    default:
      return onSystem('NODE');
  }
}

function denied(user: User | undefined, { privileges, on }: Need): SqlError {
  const others = (user?.roles ?? []).filter(role => !activeRoles(user).includes(role));
  const [current, inactive] = [activeRoles(user), others].map(roles => roles.join(', ') || 'NONE');
  const need = `you need (at least one of) the ${privileges.join(',')} privilege(s) on ${on} for this operation`;
  const advice =
    'Please ask the admin to grant permission(s) or try activating existing roles using <set [default] role>';
  const text = `Access denied; ${need}. ${advice}. Current role(s): [${current}]. Inactivated role(s): [${inactive}].`;
  return new SqlError(text, 5203, '42000');
}
