import { abbreviateList, capitalize, plural } from '#compiler/base/message-text.ts';
import { type Advice, anyOf, byHand, way } from '#compiler/base/way-out.ts';
import { RESTORE_TABLES } from '#compiler/health/cluster-checks.ts';
import { FIRST_RELEASE_BY_FEATURE } from '#compiler/releases/release-table.ts';
import type { ClusterView, FeNode } from '../../world/cluster-view.ts';
import { runsReleaseAtLeast } from '../../world/operation.ts';
import { recoverCommand } from '../../world/recovery/lost-majority.ts';
import type { MetadataGap, UnreadCounter } from '../../world/recovery/recovery-types.ts';
import { planProblem, type Refusal } from '../../world/refusal.ts';
import { qualifiedTableName } from '../../world/replicas/replica-map.ts';
import type { Step, StepAction } from '../../world/step.ts';
import type { World } from '../../world/world.ts';

/* Everything that a recovery cannot repair is named here: before it begins, before it allows writes, or at its end. */

const MAX_NAMED_TABLES = 20;

export const canRaiseCounters = (survivor: FeNode): boolean =>
  runsReleaseAtLeast(survivor, FIRST_RELEASE_BY_FEATURE.alterAutoIncrement);

/** Something that a person must accept before the FE takes writes. */
export interface RecoveryLoss {
  readonly kind:
    | 'unknown-tablets'
    | 'unreadable'
    | 'no-replica'
    | 'hidden-rows'
    | 'reused-ids'
    | 'uncompared-storage';
  /** One clause, which names the tables. */
  readonly text: string;
}

export function listLosses(view: ClusterView, survivor: FeNode, gap: MetadataGap): RecoveryLoss[] {
  const unknownTablets = gap.unknown_tablets.map(({ owner, tablet_ids, row_count }) => {
    const withRows = row_count === null ? '' : ` with ${plural(row_count, 'row')}`;
    return `the BEs will drop ${plural(tablet_ids.length, 'tablet')} of ${owner}${withRows} (${abbreviateList(tablet_ids, 5)})`;
  });
  const unreadablePartitions = gap.partitions.map(
    partition =>
      `partition ${partition.id} of ${qualifiedTableName(partition)} will be unreadable, because only some of its tablets have version ${partition.be_version}`,
  );
  const missingReplicas = gap.tables_without_replica.map(
    table => `${table} has tablets that no remaining BE has`,
  );
  const hiddenRows = gap.tables_with_hidden_rows.map(
    table =>
      `${table} hides the rows of each partition that was empty in the metadata, until the next load into it`,
  );
  const uncomparedStorage = view.desired.shared_data === undefined ? [] : LOSSES_ON_OBJECT_STORAGE;

  return [
    ...lossesOfKind('unknown-tablets', unknownTablets),
    ...lossesOfKind('unreadable', unreadablePartitions),
    ...lossesOfKind('no-replica', missingReplicas),
    ...lossesOfKind('hidden-rows', hiddenRows),
    ...lossesOfKind('reused-ids', describeUnraisedCounters(view, survivor, gap)),
    ...lossesOfKind('uncompared-storage', uncomparedStorage),
  ];
}

const lossesOfKind = (kind: RecoveryLoss['kind'], texts: readonly string[]): RecoveryLoss[] =>
  texts.map(text => ({ kind, text }));

const LOSSES_ON_OBJECT_STORAGE = [
  'versions on object storage cannot be compared, so writes that the metadata has missed are lost',
  'a table is unreadable if the metadata has lagged for so long that vacuum has deleted its version',
];

/** Returns one clause for each cause that keeps the recovery from raising AUTO_INCREMENT counters. */
function describeUnraisedCounters(
  { desired }: ClusterView,
  survivor: FeNode,
  gap: MetadataGap,
): string[] {
  const unreadTables = (wanted: UnreadCounter['cause']): string[] =>
    gap.unread_counters.filter(({ cause }) => cause === wanted).map(({ table }) => table);
  const tablesOnOldRelease = canRaiseCounters(survivor) ? [] : gap.counters.map(qualifiedTableName);

  const user = desired.user ?? 'root';
  const firstRelease = FIRST_RELEASE_BY_FEATURE.alterAutoIncrement;
  return [
    ...describeReusedIds(
      unreadTables('no-privilege'),
      `the user ${user} may not look for such a column`,
    ),
    ...describeReusedIds(
      unreadTables('unreadable'),
      'the highest id cannot be read, or is too high',
    ),
    ...describeReusedIds(
      tablesOnOldRelease,
      `StarRocks can raise the counter only from ${firstRelease} on`,
    ),
  ];
}

export function describeReusedIds(tables: readonly string[], cause: string): string[] {
  if (tables.length === 0) return [];

  const names = abbreviateList(tables, MAX_NAMED_TABLES);
  return [
    `new rows in ${names} may get the AUTO_INCREMENT ids of old rows, and replace them: ${cause}`,
  ];
}

export const describeLosses = (view: ClusterView, survivor: FeNode, gap: MetadataGap): string[] =>
  listLosses(view, survivor, gap).map(({ text }) => text);

/** Asks the person before anything is given up. */
export function recoveryLossProblem(
  view: ClusterView,
  survivor: FeNode,
  gap: MetadataGap,
): Refusal {
  const { address } = survivor.host;
  const tables = gap.tables_without_replica;
  const tablesSentence =
    tables.length === 0 ? '' : ` No remaining BE has all tablets of ${abbreviateList(tables, 5)}.`;
  const message = `The metadata of ${address} may lack changes that cannot be recovered.${tablesSentence} The cluster answers queries, takes no writes, and keeps all tablets.`;

  return {
    ...planProblem('E_RECOVERY_LOSS', address, message, adviceForLosses(view, gap)),
    detail: describeLosses(view, survivor, gap),
  };
}

function adviceForLosses({ desired, request }: ClusterView, gap: MetadataGap): Advice {
  const lost = [...(request.recovery?.lost ?? [])];
  const recoverAgain = recoverCommand(lost);
  const acceptLoss = recoverCommand(lost, { 'accept-loss': '' });

  const lacksPrivilege = gap.unread_counters.some(({ cause }) => cause === 'no-privilege');
  const grant = `\`GRANT SELECT, ALTER ON ALL TABLES IN ALL DATABASES TO USER '${desired.user}'\``;
  const forCounters = lacksPrivilege
    ? way`To have the AUTO_INCREMENT counters repaired, run ${byHand('other', grant)} as root, and then ${recoverAgain}.`
    : null;

  const lacksReplicas = gap.tables_without_replica.length > 0;
  const forData = lacksReplicas
    ? anyOf(
        way`If you can, ${byHand('other', 'start a lost BE again, but not its FE')}, and run ${recoverAgain}.`,
        way`If not, save what you need, run ${acceptLoss}, deploy, and ${RESTORE_TABLES}.`,
      )
    : way`Save what you need. Then run ${acceptLoss}. That gives up what is listed here.`;

  return anyOf(forCounters, forData);
}

export const RAISE_BY_HAND =
  'Before you load into that table, run `ALTER TABLE … AUTO_INCREMENT = N` with a number above its ids.';

/** @param refusal why StarRocks has not skipped the ids of the lost tablets */
export const unskippedIdsWarning = (refusal: string): string =>
  `Create no table or partition for 5 minutes: it could get the id and the rows of a tablet that the BEs have yet to drop. StarRocks refuses to skip those ids: ${refusal}.`;

/** Asks the person before writes begin with counters that StarRocks has refused to raise. */
export function refusedCountersProblem(
  lost: readonly string[],
  losses: readonly string[],
): Refusal {
  const message = `StarRocks has refused to raise ${plural(losses.length, 'AUTO_INCREMENT counter')}. The cluster answers queries, and takes no writes.`;
  const advice = anyOf(
    way`${byHand('other', 'fix the cause')}, and run ${recoverCommand(lost)}.`,
    way`Or run ${recoverCommand(lost, { 'accept-loss': '' })}. That gives up unique ids in these tables: new rows may repeat old ones.`,
  );
  return { ...planProblem('E_RECOVERY_LOSS', null, message, advice), detail: losses };
}

/** Returns one sentence for each journal that is or may be newer than the one on `chosenHost`. */
export function describeUnusedJournals({ recovery }: World, chosenHost: string): string[] {
  const journalEnds = recovery?.journal_ends_by_host ?? {};
  const chosenEnd = journalEnds[chosenHost];
  const otherEnds = Object.entries(journalEnds).filter(([host]) => host !== chosenHost);

  return otherEnds.flatMap(([host, end]) => {
    if (!end.known || chosenEnd?.known !== true)
      return `The journal on ${host} is given up, and may be newer.`;
    if (end.value <= chosenEnd.value) return [];
    return `The newer journal on ${host} is given up: it ends at entry ${end.value}, and that on ${chosenHost} at ${chosenEnd.value}.`;
  });
}

/** Without a leader, nothing shows whether an FE that has left cluster.yaml is still a member. */
function describeJournalsOfFormerFrontends({
  unnamed_former_frontends = [],
  hosts,
}: World): string[] {
  const unreadHosts = unnamed_former_frontends.filter(host => hosts[host]?.known !== true);
  if (unreadHosts.length === 0) return [];

  return [
    `Earlier commits have an FE on ${unreadHosts.join(', ')}. If it is still a member, its journal may be newer, and is given up. To have it compared, put it back into cluster.yaml.`,
  ];
}

/** Returns what a person must know before these steps, one sentence each. */
export function recoveryDangers(world: World, steps: readonly Step[]): string[] {
  const stepsWith = (action: StepAction): Step[] => steps.filter(step => step.action === action);

  const ofChosenMetadata = stepsWith('recover').flatMap(({ host }) => [
    ...describeUnusedJournals(world, host ?? ''),
    ...describeJournalsOfFormerFrontends(world),
    'Tables, columns, users, grants and load labels that only the lost FEs knew are lost, and so are rows that only the lost BEs had.',
    'Keep the lost machines off, or wipe them. An old FE that still runs, has an older start script, or starts while it cannot reach the new leader can stop that leader, or lead a second cluster.',
  ]);
  const ofAbandonedBackends = stepsWith('abandon').map(
    ({ reason }) => `${capitalize(reason)}, because it cannot be compared with the metadata.`,
  );

  return [...ofChosenMetadata, ...ofAbandonedBackends];
}
