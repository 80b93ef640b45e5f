import { hostPort } from '#compiler/contract/address.ts';
import { NOT_GLOBAL } from '#compiler/releases/variables.ts';
import { DeployError } from '../error.ts';
import { dial } from '../ssh/dial.ts';
import { ROOT } from '../world/place.ts';
import { type BackendRow, type FrontendRow, type Known, known, unknown } from '../world/world.ts';
import type { ClusterSeen, Settings, StorageDisk, VolumeSeen } from './cluster-seen.ts';
import { GLOBAL_VALUES, globalsIn, SESSION_VALUES, SHOW_HIDDEN } from './global-variables.ts';
import { FORWARD_TO_LEADER } from './probe-statements.ts';
import { hasRole, type SqlRow } from './rows.ts';
import { SqlReader } from './sql-reader.ts';
import type { SurveyAccess, SurveyLimits } from './survey-access.ts';
import {
  beSettings,
  beSettingsStatement,
  disksStatement,
  FE_SETTINGS,
  feAliases,
  feSettings,
  SEES_EVERYTHING,
  storageDisks,
  storageVolume,
  thinTables,
  thinTablesStatement,
  volumeStatement,
} from './survey-statements.ts';
import { tabletCounts, tabletHealth } from './tablet-health.ts';
import { thinTablesByProc } from './thin-tables.ts';
import { membersInUtc, SESSION_IN_UTC } from './utc.ts';

export const LIMITS: SurveyLimits = {
  time: 60_000,
  statement: 10_000,
  frontends: 16,
  backends: 100,
  tables: 1000,
  settings: 20_000,
  replicas: 3_000_000,
};

/**
 * Asks one FE for the cluster, and the other FEs for their settings. Changes nothing.
 * @throws SqlFailure or DeployError if the login fails, or if the FE does not know the members
 */
export async function surveyCluster(access: SurveyAccess, limits: SurveyLimits = LIMITS): Promise<ClusterSeen> {
  const end = performance.now() + limits.time;
  const reader = readerOf(access, limits, end);
  try {
    await reader.connect();
    await reader.set(SESSION_IN_UTC);
    // Let StarRocks end a query that the survey no longer waits for.
    await reader.set(`SET query_timeout = ${Math.ceil((0.8 * limits.statement) / 1000)}`);
    const { led, frontends, backends, compute_nodes } = await members(reader);
    // SHOW PROC is answered by the asked FE, and a follower may lag.
    if (led) await reader.set(FORWARD_TO_LEADER);
    const config = await reader.ask(FE_SETTINGS);
    const own = mapped(config, feSettings);
    const isShared = own.known && own.value['run_mode'] === 'shared_data';
    const seesAll = await seesEverything(reader, access);
    return {
      asked: hostPort(access.host, access.query_port),
      user: access.user,
      open: access.password === null,
      led,
      frontends,
      backends,
      compute_nodes,
      tablets: await tablets(reader, backends, limits),
      thin_tables: isShared
        ? known({ one_replica: [], two_replicas: [], cut: false })
        : seesAll
          ? mapped(await reader.ask(thinTablesStatement(limits.tables)), rows => thinTables(rows, limits.tables))
          : await thinTablesByProc(access, limits, end),
      ...(isShared && { volume: await defaultVolume(reader, seesAll ? null : access.user) }),
      be_settings: whole(await reader.ask(beSettingsStatement(limits.settings)), limits.settings),
      disks: await disks(reader, backends, limits),
      variables: await changedGlobals(reader),
      fe_aliases: config.known ? feAliases(config.value) : {},
      fe_settings: await settingsOfFes(frontends, own, access, limits, end),
    };
  } finally {
    reader.close();
  }
}

const readerOf = (access: SurveyAccess, limits: SurveyLimits, end: number): SqlReader =>
  new SqlReader({
    user: access.user,
    password: access.password,
    queryTimeoutMs: limits.statement,
    connect: () => dial(access.host, access.query_port, limits.statement),
    end,
  });

const mapped = <From, To>(answer: Known<From>, change: (value: From) => To): Known<To> =>
  answer.known ? known(change(answer.value)) : answer;

/** Asks one FE only for the members of its cluster. @throws as `surveyCluster` does */
export async function surveyMembers(access: SurveyAccess, limits: SurveyLimits = LIMITS): Promise<Members> {
  const reader = readerOf(access, limits, performance.now() + limits.time);
  try {
    await reader.connect();
    return await members(reader);
  } finally {
    reader.close();
  }
}

type Members = Pick<ClusterSeen, 'led' | 'frontends' | 'backends' | 'compute_nodes'>;

/** Without a leader SHOW hangs or fails, but SHOW PROC tells what the asked FE remembers. */
async function members(reader: SqlReader): Promise<Members> {
  const shown = await reader.ask('SHOW FRONTENDS');
  const led = shown.known && shown.value.length > 0;
  const rows = async (name: string, path: string) =>
    needed(await reader.ask(led ? `SHOW ${name}` : `SHOW PROC '/${path}'`), shown);
  const fes = led ? shown.value : await rows('FRONTENDS', 'frontends');
  const bes = await rows('BACKENDS', 'backends');
  const cns = await rows('COMPUTE NODES', 'compute_nodes');
  return { led, ...membersInUtc(fes, bes, cns, Date.now()) };
}

function needed(answer: Known<SqlRow[]>, first: Known<SqlRow[]>): SqlRow[] {
  if (answer.known) return answer.value;
  throw new DeployError({
    code: 'E_NO_MEMBERS',
    message: `The FE does not name the members of its cluster: ${first.known ? answer.reason : first.reason}.`,
    hint: 'Log in as root, or as a user with cluster_admin and OPERATE ON SYSTEM. If no FE leads, start the FEs that are down.',
  });
}

async function tablets(
  reader: SqlReader,
  backends: readonly BackendRow[],
  { replicas }: SurveyLimits,
): Promise<ClusterSeen['tablets']> {
  const held = backends.reduce((sum, { tablet_num }) => sum + tablet_num, 0);
  if (held > replicas) return unknown(`${held} replicas are too many to count without load`);
  const answer = await reader.ask("SHOW PROC '/statistic'");
  return answer.known ? tabletHealth(tabletCounts(answer.value)) : answer;
}

async function seesEverything(reader: SqlReader, { user }: SurveyAccess): Promise<boolean> {
  if (user === ROOT) return true;
  const answer = await reader.ask(SEES_EVERYTHING);
  return answer.known && hasRole(answer.value);
}

/** @param blind a user who may not see every volume; null if there is none */
async function defaultVolume(reader: SqlReader, blind: string | null): Promise<Known<VolumeSeen | null>> {
  const names = await reader.ask('SHOW STORAGE VOLUMES');
  if (!names.known) return names;
  for (const name of names.value.flatMap(row => Object.values(row).slice(0, 1))) {
    const volume = await reader.ask(volumeStatement(name));
    if (!volume.known) return volume;
    if (volume.value[0]?.['IsDefault'] === 'true') return known(storageVolume(volume.value[0]));
  }
  if (blind !== null)
    return unknown(`${blind} sees no default volume: \`GRANT USAGE ON ALL STORAGE VOLUMES TO USER '${blind}'\``);
  return known(null);
}

async function changedGlobals(reader: SqlReader): Promise<Known<Settings>> {
  await reader.ask(SHOW_HIDDEN);
  const [global, session] = [await reader.ask(GLOBAL_VALUES), await reader.ask(SESSION_VALUES)];
  if (!session.known) return session;
  return mapped(global, rows => {
    const changed = [...globalsIn(rows, session.value)].filter(
      ([name, one]) => !one.isDefault && !NOT_GLOBAL.has(name),
    );
    return Object.fromEntries(changed.map(([name, { value }]) => [name, value]));
  });
}

/** A list that ends at the limit may lack the one setting that matters. */
const whole = (answer: Known<SqlRow[]>, limit: number): ClusterSeen['be_settings'] =>
  answer.known && answer.value.length >= limit
    ? unknown(`the BEs have more than ${limit} settings of their own`)
    : mapped(answer, beSettings);

async function disks(
  reader: SqlReader,
  backends: readonly BackendRow[],
  limits: SurveyLimits,
): Promise<ClusterSeen['disks']> {
  const used = ({ raw }: BackendRow): number => Number.parseFloat(raw['MaxDiskUsedPct'] ?? '') || 0;
  const fullest = backends.toSorted((a, b) => used(b) - used(a));
  const found: Record<string, Known<readonly StorageDisk[]>> = {};
  for (const [at, { id }] of fullest.entries())
    found[id] =
      at < limits.backends
        ? mapped(await reader.ask(disksStatement(id)), storageDisks)
        : unknown(`only the ${limits.backends} fullest BEs were asked`);
  return found;
}

/** Asks each FE for its settings, which it keeps in its own memory and shows to its own clients only. */
async function settingsOfFes(
  frontends: readonly FrontendRow[],
  own: Known<Settings>,
  access: SurveyAccess,
  limits: SurveyLimits,
  end: number,
): Promise<ClusterSeen['fe_settings']> {
  const asked = await Promise.all(
    frontends.map(async ({ host, alive, query_port }, at): Promise<[string, Known<Settings>]> => {
      if (host === access.host) return [host, own];
      if (!alive || query_port < 1) return [host, unknown('it is not alive')];
      if (at >= limits.frontends)
        return [host, unknown(`only ${limits.frontends} FE${limits.frontends === 1 ? ' was' : 's were'} asked`)];
      const reader = readerOf({ ...access, host, query_port }, limits, end);
      const answer = mapped(await reader.ask(FE_SETTINGS), feSettings);
      reader.close();
      return [host, answer];
    }),
  );
  // Behind a tunnel, the FE has another address than the one that was asked.
  const named = frontends.some(({ host }) => host === access.host);
  return Object.fromEntries(named ? asked : [[access.host, own], ...asked]);
}
