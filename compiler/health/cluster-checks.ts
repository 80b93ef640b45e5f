/** The health checks that are about no single kind of node: clocks, mounts, conf files and tablets. */
import { abbreviateList, plural } from '../base/message-text.ts';
import {
  anyOf,
  byHand,
  command,
  DEPLOY,
  manualWay,
  phrase,
  waiting,
  way,
  worded,
  yamlKey,
} from '../base/way-out.ts';
import {
  type ClusterFacts,
  failure,
  type HealthCheck,
  judgeReading,
  type NodeFacts,
  type TabletsByTable,
  type TabletTroubles,
  type Trouble,
  warning,
} from './health-check.ts';

/** The largest allowed clock difference between FEs. Their journal (BDB JE) refuses more (max_bdbje_clock_delta_ms). */
export const MAX_CLOCK_DELTA_MS = 5000;

export const WRONG_CLOCK: HealthCheck<'machine'> = {
  name: 'wrong-clock',
  subject: 'machine',
  modes: 'both',
  code: 'D_CLOCK',
  healthyStateText: 'the clock of the FEs',
  warnsWhen: `when the clock of a machine is more than ${MAX_CLOCK_DELTA_MS / 1000} s away from those of the followers`,
  failsWhen: 'if that machine has an FE',
  whyItMatters: `FEs refuse each other if their clocks differ by more than ${MAX_CLOCK_DELTA_MS / 1000} s, and times in logs and rows are wrong.`,
  advice: manualWay(
    'Start chrony or another NTP client on all machines, and correct the clock.',
    'set-clock',
  ),
  frontendLoses: 'start',
  judge: ({ address, hasFrontend, clockOffset }) =>
    judgeReading(clockOffset, `the clock of ${address}`, offset => {
      if (offset === null) return null;

      const message = `The clock of ${address} is ${(offset.ms / 1000).toFixed(1)} s away from that of ${offset.comparedWith}.`;
      return hasFrontend ? failure(message) : warning(message);
    }),
};

const OLDER_COPY: HealthCheck<'machine'> = {
  name: 'older-copy',
  subject: 'machine',
  modes: 'both',
  healthyStateText: 'the data folders with which its nodes have started',
  warnsWhen:
    'when the data folder of a running node now holds an older copy of its data, as after its disk was unmounted',
  whyItMatters: 'The node would not start again.',
  advice: manualWay('Mount the disk that is missing there.', 'mount'),
  judge: ({ address, olderCopyMessages }) =>
    judgeReading(olderCopyMessages, `the data folders of ${address}`, messages =>
      messages.length === 0 ? null : warning(messages.join(' ')),
    ),
};

const unknownSetting = (subject: 'fe' | 'be'): HealthCheck => ({
  name: `unknown-${subject}-setting`,
  subject,
  modes: 'both',
  healthyStateText: `only keys under ${subject}_conf that StarRocks has`,
  warnsWhen: `of a key under \`${subject}_conf\` that the running ${subject.toUpperCase()} does not list`,
  whyItMatters: 'StarRocks ignores such a line silently.',
  advice: way`Correct the name under ${yamlKey(`${subject}_conf`)}, or delete the line.`,
  judge: ({ address, unknownConfKeys }: NodeFacts) =>
    judgeReading(
      unknownConfKeys,
      `the settings of the ${subject.toUpperCase()} on ${address}`,
      keys =>
        keys.length === 0
          ? null
          : warning(
              `The ${subject.toUpperCase()} on ${address} does not know ${abbreviateList(keys, 5)}.`,
            ),
    ),
});

const totalOf = (byTable: TabletsByTable): number =>
  Object.values(byTable).reduce((sum, count) => sum + count, 0);

/**
 * Returns a judge for the tablets with one kind of trouble.
 * @param description completes "3 tablets have …"
 */
const judgeTablets =
  (
    kind: keyof TabletTroubles,
    toTrouble: (message: string, troubles: TabletTroubles) => Trouble,
    description: string,
  ) =>
  ({ tabletTroubles }: ClusterFacts): Trouble | null =>
    judgeReading(tabletTroubles, 'the replicas of the tablets', troubles => {
      const count = totalOf(troubles[kind]);
      if (count === 0) return null;

      const tables = abbreviateList(Object.keys(troubles[kind]).sort(), 5);
      return toTrouble(
        `${plural(count, 'tablet has', 'tablets have')} ${description}, in ${tables}.`,
        troubles,
      );
    });

const START_BACKENDS = worded({ run: 'start' }, 'start the BEs that are down');

export const RESTORE_TABLES = phrase`restore each of these tables from a backup, which gives up all later rows: ${command('restore', {}, { '': 'DATABASE.TABLE' })}`;

const UNREADABLE_TABLETS: HealthCheck<'cluster'> = {
  name: 'unreadable-tablets',
  subject: 'cluster',
  modes: 'shared-nothing',
  healthyStateText: 'a readable replica of each tablet',
  failsWhen:
    "when a tablet of a user's table or materialized view has no complete replica on a live BE",
  whyItMatters: 'Queries that read them fail.',
  advice: anyOf(
    manualWay('Mount the disks that are missing.', 'mount'),
    manualWay('Bring back the machines that are away.', 'reconnect'),
    way`${START_BACKENDS}.`,
    way`If the data is lost for good, ${RESTORE_TABLES}.`,
  ),
  judge: judgeTablets('unreadable', failure, 'no readable replica'),
};

/** StarRocks pauses between two copies of one tablet (tablet_sched_consecutive_full_clone_delay_sec). */
const WAIT_FOR_COPIES = anyOf(
  way`${waiting('wait')}: StarRocks copies them if a machine without a replica has room. It pauses for 3 minutes between two copies of a tablet.`,
  way`If there is none, ${worded({ edit: 'add-host' }, 'add a machine')}, and ${DEPLOY}.`,
);

const warningWhileCopying = (message: string, { missing_replicas }: TabletTroubles): Trouble => ({
  ...warning(
    `${message} ${plural(totalOf(missing_replicas), 'replica is', 'replicas are')} left to copy.`,
  ),
  advice: WAIT_FOR_COPIES,
});

const warningDuringMaintenance = (message: string): Trouble => ({
  ...warning(message),
  advice: way`${waiting('wait')} for the end of the maintenance.`,
  isDueToMaintenance: true,
});

/** The advice for missing replicas depends on which BEs are down. */
const MISSING_REPLICAS_TROUBLES = {
  none: warningWhileCopying,
  'only-in-maintenance': warningDuringMaintenance,
  others: warning,
} as const;

const MISSING_REPLICAS: HealthCheck<'cluster'> = {
  name: 'missing-replicas',
  subject: 'cluster',
  modes: 'shared-nothing',
  healthyStateText: 'all replicas of each tablet',
  warnsWhen:
    'when StarRocks counts unhealthy tablets in a database, and a replica there is marked bad, is gone, or is on a dead BE',
  whyItMatters: 'A write into a tablet needs more than half of its replicas.',
  advice: way`${START_BACKENDS}. StarRocks copies the replicas by itself if a machine without one has room.`,
  judge: facts => {
    const toTrouble = MISSING_REPLICAS_TROUBLES[facts.backendsDown];
    return judgeTablets('lacking_replica', toTrouble, 'too few replicas')(facts);
  },
};

/** The full report of a run has the statements that raise replicas, and a screen has no room for them. */
export const PRINTED_BY_STATUS = phrase`that ${command('status', {}, { details: '' })} prints`;

export const FEW_REPLICAS: HealthCheck<'cluster'> = {
  name: 'few-replicas',
  subject: 'cluster',
  modes: 'shared-nothing',
  healthyStateText: 'as many replicas as `default_replication_num` in each table',
  warnsWhen: 'when a partition of a table has fewer replicas than `default_replication_num`',
  whyItMatters:
    'A table with one replica is lost with its machine, and loads into one with two can stop.',
  advice: way`To raise them, ${byHand('other', 'run the statements')} ${PRINTED_BY_STATUS}.`,
  judge: ({ tablesBelowDefault, defaultReplicas }) =>
    judgeReading(tablesBelowDefault, 'the replicas of the tables', names => {
      if (names.length === 0) return null;

      const tablesKeep = plural(names.length, 'table keeps', 'tables keep');
      return warning(
        `${tablesKeep} fewer than ${defaultReplicas} replicas: ${abbreviateList(names, 5)}.`,
      );
    }),
};

export const ERROR_STATE: HealthCheck<'cluster'> = {
  name: 'replica-error-state',
  subject: 'cluster',
  modes: 'shared-nothing',
  healthyStateText: 'no replica in error state',
  warnsWhen: 'when a replica of a primary-key table is in error state',
  whyItMatters:
    'Such a replica serves no query and takes no write, and StarRocks counts its tablet as healthy.',
  advice: manualWay(
    "`SHOW PROC '/statistic/DbId'` lists these tablets, and the DetailCmd of `SHOW TABLET` their replicas. If another replica is intact, set the broken one to bad with `ADMIN SET REPLICA STATUS`: StarRocks then replaces it.",
  ),
  judge: judgeTablets('in_error_state', warning, 'a replica in error state'),
};

const REPLICAS_DIFFER: HealthCheck<'cluster'> = {
  name: 'replicas-differ',
  subject: 'cluster',
  modes: 'shared-nothing',
  healthyStateText: 'the same data in all replicas of a tablet',
  warnsWhen: 'when the nightly comparison of StarRocks has found replicas with different data',
  whyItMatters: 'Queries may return either data.',
  advice: manualWay(
    "`SHOW PROC '/statistic/DbId'` lists these tablets. Find the wrong replica, and set its status to bad with `ADMIN SET REPLICA STATUS`: StarRocks then copies a good one.",
  ),
  judge: ({ inconsistentTablets }) =>
    judgeReading(inconsistentTablets, 'the replicas of the tablets', count =>
      count === 0
        ? null
        : warning(`${plural(count, 'tablet has', 'tablets have')} replicas with different data.`),
    ),
};

export const CLUSTER_CHECKS: readonly HealthCheck[] = [
  WRONG_CLOCK,
  OLDER_COPY,
  UNREADABLE_TABLETS,
  MISSING_REPLICAS,
  FEW_REPLICAS,
  ERROR_STATE,
  REPLICAS_DIFFER,
  unknownSetting('fe'),
  unknownSetting('be'),
];
