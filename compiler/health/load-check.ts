/** The health checks of routine loads and materialized views. */
import { type HealthCheck, judgeReading, type StoppedLoad, warning } from './health-check.ts';
import { type Advice, manualWay } from './way-out.ts';

const NAME = 'routine-load-paused';
const VIEW_CHECK_NAME = 'materialized-view-stale';

export const UNKNOWN_PAUSE_REASON = 'StarRocks forgot the reason when the leader changed';

const namesAfter = (check: string, acceptedWarnings: readonly string[]): string[] =>
  acceptedWarnings.flatMap(entry => (entry.startsWith(`${check}/`) ? entry.slice(check.length + 1) : []));

/** Returns the jobs, as `database.job`, that `accept_warnings` names as `routine-load-paused/database.job`. */
export const acceptedLoadNames = (acceptedWarnings: readonly string[]): string[] => namesAfter(NAME, acceptedWarnings);

/** The same for `materialized-view-stale/database.view`. */
export const acceptedViewNames = (acceptedWarnings: readonly string[]): string[] =>
  namesAfter(VIEW_CHECK_NAME, acceptedWarnings);

/** A job may be without progress for this long, beyond its `max_batch_interval`. */
export const STALLED_LOAD_MINUTES = 5;

const TEXTS: Readonly<Record<StoppedLoad['state'], readonly [trouble: string, cure: string]>> = {
  paused: ['is paused', 'Fix the cause, and run `RESUME ROUTINE LOAD`. After `recover`, that may load rows twice.'],
  cancelled: ['was cancelled', 'Create it again.'],
  stalled: ['does not keep up', 'Check that the BEs reach the source, and read `SHOW ROUTINE LOAD TASK`.'],
};

const adviceFor = ({ name, state }: StoppedLoad): Advice =>
  manualWay(`${TEXTS[state][1]} If this is on purpose, add \`${NAME}/${name}\` to \`accept_warnings\`.`);

export const STOPPED_LOAD: HealthCheck<'load'> = {
  name: NAME,
  subject: 'load',
  modes: 'both',
  healthyStateText: 'routine loads that run',
  warnsWhen: `when a routine load is paused, was cancelled within about a day, or fails or lags while its newest loaded message is over ${STALLED_LOAD_MINUTES} minutes old`,
  whyItMatters: 'Messages that expire meanwhile are lost.',
  advice: manualWay(
    'Fix the reason that `information_schema.routine_load_jobs` shows. Then run `RESUME ROUTINE LOAD`, or create a cancelled job again.',
  ),
  judge: reading =>
    judgeReading(reading, 'the routine loads', load => ({
      ...warning(`The routine load ${load.name} ${TEXTS[load.state][0]}: ${load.reason || UNKNOWN_PAUSE_REASON}.`),
      advice: adviceFor(load),
    })),
  alert: ({ metricSelector, acceptedWarnings }) => {
    const jobs = (state: string, offset = ''): string =>
      `max by (cluster) (${metricSelector('starrocks_fe_routine_load_jobs', { state })}${offset})`;
    return {
      name: 'StarRocksRoutineLoadPaused',
      severity: 'warning',
      expr: `${jobs('PAUSED')} > ${acceptedLoadNames(acceptedWarnings).length}
  or ${jobs('CANCELLED')} > ${jobs('CANCELLED', ' offset 1h')}`,
      for: '15m',
      summary: '{{ $value }} routine loads of {{ $labels.cluster }} are paused or cancelled, and load nothing.',
      comment:
        'The metric counts jobs by state. It names none, and a job that cannot reach its source counts as running.',
    };
  },
};

export const STOPPED_VIEW: HealthCheck<'view'> = {
  name: VIEW_CHECK_NAME,
  subject: 'view',
  modes: 'both',
  healthyStateText: 'materialized views that refresh',
  warnsWhen: 'when a view is inactive, or its last refresh failed',
  whyItMatters: 'Its rows are outdated.',
  advice: manualWay('Fix the cause, and activate or refresh it.'),
  judge: reading =>
    judgeReading(reading, 'the materialized views', ({ name, state, reason }) => {
      const [trouble, cure] =
        state === 'inactive'
          ? ['is inactive', 'ALTER MATERIALIZED VIEW … ACTIVE']
          : ['failed to refresh', 'REFRESH MATERIALIZED VIEW'];
      return {
        ...warning(`The materialized view ${name} ${trouble}: ${reason}.`),
        advice: manualWay(
          `Fix the cause, and run \`${cure}\`. If this is on purpose, add \`${VIEW_CHECK_NAME}/${name}\` to \`accept_warnings\`.`,
        ),
      };
    }),
};
