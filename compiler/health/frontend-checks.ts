/**
 * The health checks of FEs. Their metrics are those of StarRocks 3.4 to 4.2 (MetricRepo.java and
 * PrometheusMetricVisitor.java).
 */
import { formatBytes } from '../base/byte-size.ts';
import { plural } from '../base/message-text.ts';
import {
  anyOf,
  byHand,
  command,
  DEPLOY,
  manualWay,
  singleWay,
  waiting,
  way,
  worded,
  yamlKey,
  yamlKeyUnder,
} from '../base/way-out.ts';
import {
  DOES_NOT_APPLY,
  failure,
  formatCount,
  type HealthCheck,
  judgeReading,
  type NodeFacts,
  sampleValue,
  type Trouble,
  type UserConnections,
  warning,
} from './health-check.ts';

/**
 * Bytes that an FE needs free on the disk of its metadata: the default of FREE_DISK in BDB JE. With less, a running FE
 * stops writing its journal although it still answers, and a starting one exits (MetaHelper.checkMetaDir).
 */
const MIN_META_FREE_BYTES = 5 * 2 ** 30;
const AMPLE_META_FREE_BYTES = 2 * MIN_META_FREE_BYTES;

export const META_DISK: HealthCheck<'fe'> = {
  name: 'meta-disk',
  subject: 'fe',
  modes: 'both',
  code: 'D_META_DISK',
  healthyStateText: 'room for its metadata',
  warnsWhen: `with less than ${formatBytes(AMPLE_META_FREE_BYTES)} free on the disk of the metadata`,
  failsWhen: `below ${formatBytes(MIN_META_FREE_BYTES)}`,
  whyItMatters: `With less than ${formatBytes(MIN_META_FREE_BYTES)} for its metadata, an FE neither writes its journal nor starts.`,
  advice: anyOf(
    manualWay('Free some space there,', 'free-space'),
    way`or set ${yamlKey('folders.fe_meta')} to a folder on a larger disk and ${DEPLOY}.`,
  ),
  frontendLoses: 'start',
  stopsJournal: true,
  judge: ({ address, disks }) =>
    judgeReading(disks, `the disks of ${address}`, folderDisks => {
      const disk = folderDisks.find(({ free_bytes }) => free_bytes < AMPLE_META_FREE_BYTES);
      if (disk === undefined) return null;

      const message = `The disk of ${disk.path} on ${address} has ${formatBytes(disk.free_bytes)} free.`;
      return disk.free_bytes < MIN_META_FREE_BYTES ? failure(message) : warning(message);
    }),
};

/**
 * Journal entries that a follower may lag behind. A row shows the position of the last heartbeat, up to 5 s ago, and a
 * busy leader writes some hundred entries per second.
 */
const MAX_ENTRIES_BEHIND = 10_000;

const LAGGING: HealthCheck<'fe'> = {
  name: 'lagging',
  subject: 'fe',
  modes: 'both',
  healthyStateText: `ReplayedJournalId within ${MAX_ENTRIES_BEHIND} of the leader's`,
  failsWhen: `when a live FE is more than ${formatCount(MAX_ENTRIES_BEHIND)} journal entries behind the leader`,
  whyItMatters: 'It answers with old metadata, and could not lead at once.',
  advice: anyOf(
    way`Stop no other FE ${waiting('until it has caught up')}.`,
    manualWay(
      'If it stays behind, look for a slow disk under its metadata and a slow network to the leader.',
    ),
  ),
  frontendLoses: 'vote',
  judge: ({ address, journal }) =>
    judgeReading(
      journal,
      `the journal of the FE on ${address}`,
      ({ isAlive, entriesBehindLeader }) =>
        isAlive && entriesBehindLeader > MAX_ENTRIES_BEHIND
          ? failure(
              `The FE on ${address} is ${formatCount(entriesBehindLeader)} journal entries behind the leader.`,
            )
          : null,
    ),
  alert: ({ metricSelector }) => ({
    name: 'StarRocksFollowerBehind',
    severity: 'warning',
    expr: `${metricSelector('starrocks_fe_max_journal_id')}
  < on (cluster) group_left max by (cluster) (${metricSelector('starrocks_fe_max_journal_id')} offset 5m)
or
(rate(${metricSelector('starrocks_fe_edit_log_read')}[10m]) == 0
  and on (cluster) max by (cluster) (delta(${metricSelector('starrocks_fe_max_journal_id')}[10m])) > 0
  unless on (host) ${metricSelector('node_info', { type: 'is_master' })})`,
    for: '5m',
    summary:
      'The metadata of the FE on {{ $labels.host }} is more than 5 minutes behind the leader.',
    comment:
      'The first part finds an FE that does not receive the journal, the second one that does not apply it.',
  }),
};

/** The leader writes an image of the metadata after so many journal entries, and then deletes the older journal. */
const IMAGE_INTERVAL = { edit_log_roll_num: 50_000 };

const JOURNAL_KEPT: HealthCheck<'fe'> = {
  name: 'journal-kept',
  subject: 'fe',
  modes: 'both',
  healthyStateText: 'a journal that is deleted after each image',
  warnsWhen:
    'when an FE that is down or in maintenance has missed `edit_log_roll_num` journal entries',
  whyItMatters:
    'The other FEs delete no journal that it lacks, so the disks of their metadata fill.',
  advice: anyOf(
    singleWay({ run: 'start' }, 'Start that FE,'),
    way`or ${worded({ edit: 'remove-host' }, 'take it out of cluster.yaml')} and ${DEPLOY}.`,
  ),
  settingDefaults: IMAGE_INTERVAL,
  // CheckpointController.deleteOldJournals keeps all that any FE, dead or alive, has not replayed.
  judge: ({ address, journal, runningSettingValue }) =>
    judgeReading(
      journal,
      `the journal of the FE on ${address}`,
      ({ isAlive, entriesBehindLeader }) =>
        !isAlive && entriesBehindLeader >= runningSettingValue('edit_log_roll_num')
          ? warning(
              `The FE on ${address} is away, and has missed ${formatCount(entriesBehindLeader)} journal entries.`,
            )
          : null,
    ),
};

/** A large image takes minutes, in which a busy leader writes more than `edit_log_roll_num` further entries. */
const OLD_IMAGE_MINUTES = 30;

const CHECKPOINT: HealthCheck<'fe'> = {
  name: 'checkpoint',
  subject: 'fe',
  modes: 'both',
  healthyStateText: 'a recent image of the metadata',
  warnsWhen: `when the last metadata image is ${OLD_IMAGE_MINUTES} minutes old, and the journal has since grown by twice \`edit_log_roll_num\` entries`,
  whyItMatters:
    'Without a new image the journal fills the disk, and each start of an FE replays all of it.',
  advice: anyOf(
    manualWay('Look for `checkpoint` in fe.log of each FE.'),
    way`An image needs a second copy of the metadata in the heap: raise ${worded({ edit: 'set', key: 'resources.fe_heap' }, '`fe_heap`')} if that is scarce.`,
  ),
  settingDefaults: IMAGE_INTERVAL,
  judge: ({ address, sinceImage, runningSettingValue }) => {
    const description = `the last image of the FE on ${address}`;
    return judgeReading(sinceImage, description, ({ entries, seconds }) => {
      if (entries <= 2 * runningSettingValue('edit_log_roll_num')) return null;

      const trouble = warning(
        `The leader on ${address} has written ${formatCount(entries)} journal entries since its last image.`,
      );
      if (seconds === DOES_NOT_APPLY) return trouble;
      return judgeReading(seconds, description, age =>
        age >= OLD_IMAGE_MINUTES * 60 ? trouble : null,
      );
    });
  },
  alert: ({ metricSelector, lowestSettingValue }) => ({
    name: 'StarRocksCheckpointStandsStill',
    severity: 'warning',
    expr: `${metricSelector('starrocks_fe_meta_log_count')} > ${2 * lowestSettingValue('edit_log_roll_num')}
  and on (host) ${metricSelector('node_info', { type: 'is_master' })}`,
    for: `${OLD_IMAGE_MINUTES}m`,
    summary:
      'The leader on {{ $labels.host }} has written {{ $value | printf "%.0f" }} journal entries since its last image.',
  }),
};

/**
 * Shares of the heap that old objects take. They include garbage, which a healthy G1 removes below 85 % and without a
 * full collection. The count of full collections never falls, so even the lower limit must spare a healthy heap.
 */
const HEAP_FULL = 0.9;
const HEAP_FULL_AFTER_COLLECTION = 0.85;
/** The share for the lowest use within 10 minutes, which includes little garbage. */
const HEAP_STAYS_FULL = 0.8;

function judgeHeap({ address, metrics }: NodeFacts): Trouble | null {
  const judgeSample = (
    name: string,
    type: string,
    judge: (value: number) => Trouble | null,
  ): Trouble | null =>
    judgeReading(sampleValue(metrics, name, type), `the metrics of the FE on ${address}`, judge);

  const judgeOldObjects = (heapBytes: number): Trouble | null =>
    judgeSample('jvm_old_size_bytes', 'used', oldBytes =>
      judgeSample('jvm_old_gc', 'count', collections => {
        const limit = collections > 0 ? HEAP_FULL_AFTER_COLLECTION : HEAP_FULL;
        const isFull = oldBytes / heapBytes >= limit;
        const left = `${Math.round((heapBytes - oldBytes) / 2 ** 20)} of ${Math.round(heapBytes / 2 ** 20)} MiB`;
        return isFull ? warning(`The FE on ${address} has ${left} of its heap left.`) : null;
      }),
    );

  // ZGC has no metrics of old objects (GcNames.java). They are not needed while all objects together leave room.
  return judgeSample('jvm_heap_size_bytes', 'max', heapBytes =>
    judgeSample('jvm_heap_size_bytes', 'used', usedBytes =>
      usedBytes / heapBytes < HEAP_FULL_AFTER_COLLECTION ? null : judgeOldObjects(heapBytes),
    ),
  );
}

const HEAP: HealthCheck<'fe'> = {
  name: 'heap',
  subject: 'fe',
  modes: 'both',
  healthyStateText: 'room in its heap',
  warnsWhen: `when the old generation takes ${100 * HEAP_FULL} % of an FE's JVM heap, or ${100 * HEAP_FULL_AFTER_COLLECTION} % after a full collection`,
  whyItMatters: 'An FE with a full heap pauses for seconds, and then crashes.',
  advice: way`Raise ${yamlKeyUnder('resources', 'fe_heap')}, and ${DEPLOY}.`,
  metricNames: ['jvm_heap_size_bytes', 'jvm_old_size_bytes', 'jvm_old_gc'],
  judge: judgeHeap,
  alert: ({ metricSelector }) => ({
    name: 'StarRocksHeapFull',
    severity: 'warning',
    expr: `min_over_time(${metricSelector('jvm_heap_size_bytes', { type: 'used' })}[10m])
  / ignoring (type) ${metricSelector('jvm_heap_size_bytes', { type: 'max' })} > ${HEAP_STAYS_FULL}`,
    for: '5m',
    summary:
      'The heap of the FE on {{ $labels.host }} has stayed {{ $value | humanizePercentage }} full for 10 minutes.',
    comment: 'The lowest value of a while is near to what a collection leaves.',
  }),
};

const RESTART_FRONTENDS = command('restart', { service: 'starrocks-fe' });

const MANY_CONNECTIONS = 0.8;

const CONNECTIONS: HealthCheck<'fe'> = {
  name: 'connections',
  subject: 'fe',
  modes: 'both',
  healthyStateText: 'free connections',
  warnsWhen: `when the connections to an FE reach ${100 * MANY_CONNECTIONS} % of \`qe_max_connection\``,
  failsWhen:
    'when all connections are in use, or the FE refuses this program because of a connection limit',
  whyItMatters: 'An FE without a free connection refuses every login, also that of root.',
  advice: anyOf(
    manualWay('Close idle connections in the clients,'),
    way`or raise ${yamlKeyUnder('fe_conf', 'qe_max_connection')} and ${DEPLOY}.`,
    way`${RESTART_FRONTENDS} ends all connections.`,
    'Both commands work without a free one.',
  ),
  metricNames: ['starrocks_fe_connection_total'],
  settingDefaults: { qe_max_connection: 4096 },
  judge: ({ address, metrics, runningSettingValue, loginRefusal }) => {
    // StarRocks goes on with counts and its own address, which differ between FEs that have the same trouble.
    const answer = loginRefusal.known
      ? loginRefusal.value?.replace(/, connectionMap\..*/, '')
      : undefined;
    if (answer !== undefined) return failure(`The FE on ${address} refuses logins: "${answer}".`);

    const total = sampleValue(metrics, 'starrocks_fe_connection_total');
    return judgeReading(total, `the metrics of the FE on ${address}`, open => {
      const limit = runningSettingValue('qe_max_connection');
      const message = `The FE on ${address} has ${Math.max(0, limit - open)} of ${limit} connections left.`;

      if (open >= limit) return failure(message);
      return open >= MANY_CONNECTIONS * limit ? warning(message) : null;
    });
  },
  alert: ({ metricSelector, lowestSettingValue }) => ({
    name: 'StarRocksConnectionsScarce',
    severity: 'warning',
    expr: `${metricSelector('starrocks_fe_connection_total')} >= ${MANY_CONNECTIONS} * ${lowestSettingValue('qe_max_connection')}`,
    for: '2m',
    summary: `The FE on {{ $labels.host }} has {{ $value }} of ${lowestSettingValue('qe_max_connection')} connections in use.`,
  }),
};

/** Fewer connections than these are far from the default of `max_user_connections`, 1,024 (UserProperty.java). */
export const MANY_CONNECTIONS_OF_A_USER = MANY_CONNECTIONS * 1024;

function judgeUser(address: string, { user, open, limit }: UserConnections): Trouble | null {
  // A deploy user may not read the limits of others, which would be a warning in every run.
  if (!limit.known && open < MANY_CONNECTIONS_OF_A_USER) return null;

  const description = `the limit of the user ${user}, who has ${open} connections to the FE on ${address}`;
  return judgeReading(limit, description, allowed => {
    const isNearLimit = open >= MANY_CONNECTIONS * allowed;
    if (!isNearLimit) return null;

    const left = Math.max(0, allowed - open);
    return warning(
      `The user ${user} has ${left} of ${allowed} connections to the FE on ${address} left.`,
    );
  });
}

/** This check never fails, because a low limit may be there to hold a user back. */
const USER_CONNECTIONS: HealthCheck<'fe'> = {
  name: 'user-connections',
  subject: 'fe',
  modes: 'both',
  healthyStateText: 'free connections for each user',
  warnsWhen: `when a user has ${100 * MANY_CONNECTIONS} % of its \`max_user_connections\` on one FE`,
  whyItMatters: 'At that limit the FE refuses this user, although it has free connections.',
  advice: manualWay(
    "Close idle connections in that user's clients, or raise the limit, at most to `qe_max_connection`: `SET PROPERTY FOR 'USER' 'max_user_connections' = '2000'`.",
  ),
  judge: ({ address, userConnections }) =>
    judgeReading(userConnections, `the connections of the FE on ${address}`, users => {
      const troubles = users.flatMap(user => judgeUser(address, user) ?? []);
      if (troubles.length === 0) return null;

      const level = troubles.some(trouble => trouble.level === 'warn') ? 'warn' : 'unknown';
      return { level, message: troubles.map(({ message }) => message).join(' ') };
    }),
};

/** Less than the 30 days before which ACME clients renew, so that a renewed certificate has time to be deployed. */
const CERTIFICATE_WARNING_DAYS = 21;

const CERTIFICATE: HealthCheck<'fe'> = {
  name: 'certificate',
  subject: 'fe',
  modes: 'both',
  healthyStateText: 'a valid certificate',
  warnsWhen: `${CERTIFICATE_WARNING_DAYS} days before the certificate of an FE with \`ssl_keystore_location\` expires`,
  failsWhen: 'once it has expired',
  whyItMatters: 'Clients that check an expired certificate cannot connect.',
  advice: way`${byHand('other', 'put a new key store on the machines')}, then run ${RESTART_FRONTENDS}.`,
  judge: ({ address, certificateDaysLeft }) =>
    judgeReading(certificateDaysLeft, `the certificate of the FE on ${address}`, days => {
      const subject = `The certificate of the FE on ${address}`;
      const span = plural(Math.trunc(Math.abs(days)), 'day');

      if (days < 0) return failure(`${subject} expired ${span} ago.`);
      return days < CERTIFICATE_WARNING_DAYS ? warning(`${subject} expires in ${span}.`) : null;
    }),
};

export const FRONTEND_CHECKS: readonly HealthCheck<'fe'>[] = [
  META_DISK,
  JOURNAL_KEPT,
  CHECKPOINT,
  LAGGING,
  HEAP,
  CONNECTIONS,
  USER_CONNECTIONS,
  CERTIFICATE,
];
