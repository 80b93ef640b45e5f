import { abbreviateList, capitalize, plural } from '#compiler/diagnostics/message-text.ts';
import { RESTORE_TABLES } from '#compiler/health/cluster-checks.ts';
import { anyOf, byHand, way } from '#compiler/health/way-out.ts';
import { FIRST_RELEASE_BY_FEATURE } from '#compiler/releases/release-table.ts';
import type { ClusterView, FeNode } from '../world/cluster-view.ts';
import { recoverCommand } from '../world/lost-majority.ts';
import { runsReleaseAtLeast } from '../world/operation.ts';
import type { MetadataGap, UnreadCounter } from '../world/recovery-types.ts';
import { planProblem, type Refusal } from '../world/refusal.ts';
import { qualifiedTableName } from '../world/replica-map.ts';
import type { Step, StepAction } from '../world/step.ts';
import type { World } from '../world/world.ts';

/* Everything that a recovery cannot repair is named here: before it begins, before it allows writes, or at its end. */

const NAMES_SHOWN = 20;

export const canRaiseCounters = (survivor: FeNode): boolean =>
  runsReleaseAtLeast(survivor, FIRST_RELEASE_BY_FEATURE.alterAutoIncrement);

/** Something that a person must accept before the FE takes writes. */
export interface RecoveryLoss {
  readonly kind: 'unknown-tablets' | 'unreadable' | 'no-replica' | 'hidden-rows' | 'reused-ids' | 'uncompared-storage';
  /** One clause, which names the tables. */
  readonly text: string;
}

export function listLosses({ desired }: ClusterView, survivor: FeNode, gap: MetadataGap): RecoveryLoss[] {
  const unread = (wanted: UnreadCounter['cause']): string[] =>
    gap.unread_counters.flatMap(({ table, cause }) => (cause === wanted ? table : []));
  const ofKind = (kind: RecoveryLoss['kind'], texts: readonly string[]): RecoveryLoss[] =>
    texts.map(text => ({ kind, text }));
  return [
    ...ofKind(
      'unknown-tablets',
      gap.unknown_tablets.map(
        ({ owner, tablet_ids, row_count }) =>
          `the BEs will drop ${plural(tablet_ids.length, 'tablet')} of ${owner}${row_count === null ? '' : ` with ${plural(row_count, 'row')}`} (${abbreviateList(tablet_ids, 5)})`,
      ),
    ),
    ...ofKind(
      'unreadable',
      gap.partitions.map(
        one =>
          `partition ${one.id} of ${qualifiedTableName(one)} will be unreadable, because only some of its tablets have version ${one.be_version}`,
      ),
    ),
    ...ofKind(
      'no-replica',
      gap.tables_without_replica.map(table => `${table} has tablets that no remaining BE has`),
    ),
    ...ofKind(
      'hidden-rows',
      gap.tables_with_hidden_rows.map(
        table =>
          `${table} hides the rows of each partition that was empty in the metadata, until the next load into it`,
      ),
    ),
    ...ofKind('reused-ids', [
      ...describeReusedIds(unread('no-privilege'), `the user ${desired.user ?? 'root'} may not look for such a column`),
      ...describeReusedIds(unread('unreadable'), 'the highest id cannot be read, or is too high'),
      ...describeReusedIds(
        canRaiseCounters(survivor) ? [] : gap.counters.map(qualifiedTableName),
        `StarRocks can raise the counter only from ${FIRST_RELEASE_BY_FEATURE.alterAutoIncrement} on`,
      ),
    ]),
    ...ofKind('uncompared-storage', desired.shared_data === undefined ? [] : LOSSES_ON_OBJECT_STORAGE),
  ];
}

const LOSSES_ON_OBJECT_STORAGE = [
  'versions on object storage cannot be compared, so writes that the metadata has missed are lost',
  'a table is unreadable if the metadata has lagged for so long that vacuum has deleted its version',
];

export const describeReusedIds = (tables: readonly string[], why: string): string[] =>
  tables.length === 0
    ? []
    : [
        `new rows in ${abbreviateList(tables, NAMES_SHOWN)} may get the AUTO_INCREMENT ids of old rows, and replace them: ${why}`,
      ];

export const describeLosses = (v: ClusterView, survivor: FeNode, gap: MetadataGap): string[] =>
  listLosses(v, survivor, gap).map(({ text }) => text);

/** Asks the person before anything is given up. */
export function recoveryLossProblem(v: ClusterView, survivor: FeNode, gap: MetadataGap): Refusal {
  const lost = [...(v.request.recovery?.lost ?? [])];
  const grant = `\`GRANT SELECT, ALTER ON ALL TABLES IN ALL DATABASES TO USER '${v.desired.user}'\``;
  const [again, accept] = [recoverCommand(lost), recoverCommand(lost, { 'accept-loss': '' })];
  const tables = gap.tables_without_replica;
  const incomplete = tables.length === 0 ? '' : ` No remaining BE has all tablets of ${abbreviateList(tables, 5)}.`;
  return {
    ...planProblem(
      'E_RECOVERY_LOSS',
      survivor.host.address,
      `The metadata of ${survivor.host.address} may lack changes that cannot be recovered.${incomplete} The cluster answers queries, takes no writes, and keeps all tablets.`,
      anyOf(
        gap.unread_counters.some(({ cause }) => cause === 'no-privilege')
          ? way`To have the AUTO_INCREMENT counters repaired, run ${byHand('other', grant)} as root, and then ${again}.`
          : null,
        tables.length === 0
          ? way`Save what you need. Then run ${accept}.`
          : anyOf(
              way`If you can, ${byHand('other', 'start a lost BE again, but not its FE')}, and run ${again}.`,
              way`If not, save what you need, run ${accept}, deploy, and ${RESTORE_TABLES}.`,
            ),
      ),
    ),
    detail: describeLosses(v, survivor, gap),
  };
}

export const RAISE_BY_HAND =
  'Before you load into that table, run `ALTER TABLE … AUTO_INCREMENT = N` with a number above its ids.';

/** Asks the person before writes begin with counters that StarRocks has refused to raise. */
export const refusedCountersProblem = (lost: readonly string[], losses: readonly string[]): Refusal => ({
  ...planProblem(
    'E_RECOVERY_LOSS',
    null,
    `StarRocks has refused to raise ${plural(losses.length, 'AUTO_INCREMENT counter')}. The cluster answers queries, and takes no writes.`,
    anyOf(
      way`${byHand('other', 'fix the cause')}, and run ${recoverCommand(lost)}.`,
      way`Or run ${recoverCommand(lost, { 'accept-loss': '' })}.`,
    ),
  ),
  detail: losses,
});

/** Returns one sentence for each journal that is or may be newer than the one on `chosenHost`. */
export function describeUnusedJournals({ recovery }: World, chosenHost: string): string[] {
  const { [chosenHost]: chosen, ...others } = recovery?.journal_ends_by_host ?? {};
  return Object.entries(others).flatMap(([host, end]) => {
    if (!end.known || chosen?.known !== true) return `The journal on ${host} is given up, and may be newer.`;
    if (end.value <= chosen.value) return [];
    return `The newer journal on ${host} is given up: it ends at entry ${end.value}, and that on ${chosenHost} at ${chosen.value}.`;
  });
}

/** Without a leader, nothing shows whether an FE that has left cluster.yaml is still a member. */
function describeJournalsOfFormerFrontends({ unnamed_former_frontends = [], hosts }: World): string[] {
  const unread = unnamed_former_frontends.filter(host => hosts[host]?.known !== true);
  if (unread.length === 0) return [];
  return [
    `Earlier commits have an FE on ${unread.join(', ')}. If it is still a member, its journal may be newer, and is given up. To have it compared, put it back into cluster.yaml.`,
  ];
}

/** Returns what a person must know before these steps, one sentence each. */
export function recoveryDangers(world: World, steps: readonly Step[]): string[] {
  const about = (action: StepAction, describe: (step: Step) => string[]): string[] =>
    steps.filter(step => step.action === action).flatMap(describe);
  return [
    ...about('recover', ({ host }) => [
      ...describeUnusedJournals(world, host ?? ''),
      ...describeJournalsOfFormerFrontends(world),
      'Tables, columns, users, grants and load labels that only the lost FEs knew are lost, and so are rows that only the lost BEs had.',
      'Keep the lost machines off, or wipe them. An old FE that still runs, has an older start script, or starts while it cannot reach the new leader can stop that leader, or lead a second cluster.',
    ]),
    ...about('abandon', ({ reason }) => [`${capitalize(reason)}, because it cannot be compared with the metadata.`]),
    ...about('discard', () => [
      'Create no table or partition for 5 minutes afterwards: it could get the id of a tablet that the BEs have yet to drop.',
    ]),
  ];
}
