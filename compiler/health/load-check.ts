/** The health checks of routine loads and materialized views. */

import { type Advice, manualWay } from '../base/way-out.ts';
import { type HealthCheck, judgeReading, type StoppedLoad, warning } from './health-check.ts';

const LOAD_CHECK_NAME = 'routine-load-paused';
const VIEW_CHECK_NAME = 'materialized-view-stale';

export const UNKNOWN_PAUSE_REASON = 'StarRocks forgot the reason when the leader changed';

const namesAcceptedFor = (check: string, acceptedWarnings: readonly string[]): string[] =>
  acceptedWarnings.flatMap(entry =>
    entry.startsWith(`${check}/`) ? entry.slice(check.length + 1) : [],
  );

/** Returns the jobs, as `database.job`, that `accept_warnings` names as `routine-load-paused/database.job`. */
export const acceptedLoadNames = (acceptedWarnings: readonly string[]): string[] =>
  namesAcceptedFor(LOAD_CHECK_NAME, acceptedWarnings);

/** The same for `materialized-view-stale/database.view`. */
export const acceptedViewNames = (acceptedWarnings: readonly string[]): string[] =>
  namesAcceptedFor(VIEW_CHECK_NAME, acceptedWarnings);

/** A job may be without progress for this long, beyond its `max_batch_interval`. */
export const STALLED_LOAD_MINUTES = 5;

const LOAD_TEXTS: Readonly<
  Record<StoppedLoad['state'], { readonly trouble: string; readonly cure: string }>
> = {
  paused: {
    trouble: 'is paused',
    cure: 'Fix the cause, and run `RESUME ROUTINE LOAD`. After `recover`, that may load rows twice.',
  },
  cancelled: { trouble: 'was cancelled', cure: 'Create it again.' },
  stalled: {
    trouble: 'does not keep up',
    cure: 'Check that the BEs reach the source, and read `SHOW ROUTINE LOAD TASK`.',
  },
};

const adviceFor = ({ name, state }: StoppedLoad): Advice =>
  manualWay(
    `${LOAD_TEXTS[state].cure} If this is on purpose, add \`${LOAD_CHECK_NAME}/${name}\` to \`accept_warnings\`.`,
  );

export const STOPPED_LOAD: HealthCheck<'load'> = {
  name: LOAD_CHECK_NAME,
  subject: 'load',
  modes: 'both',
  healthyStateText: 'routine loads that run',
  warnsWhen: `when a routine load is paused, or was cancelled within about a day. It also warns of a failing or lagging load whose last loaded message is over ${STALLED_LOAD_MINUTES} minutes old`,
  whyItMatters: 'Messages that expire meanwhile are lost.',
  advice: manualWay(
    'Fix the reason that `information_schema.routine_load_jobs` shows. Then run `RESUME ROUTINE LOAD`, or create a cancelled job again.',
  ),
  judge: reading =>
    judgeReading(reading, 'the routine loads', load => ({
      ...warning(
        `The routine load ${load.name} ${LOAD_TEXTS[load.state].trouble}: ${load.reason || UNKNOWN_PAUSE_REASON}.`,
      ),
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
      summary:
        '{{ $value }} routine loads of {{ $labels.cluster }} are paused or cancelled, and load nothing.',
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
      const isInactive = state === 'inactive';
      const trouble = isInactive ? 'is inactive' : 'failed to refresh';
      const cure = isInactive ? 'ALTER MATERIALIZED VIEW … ACTIVE' : 'REFRESH MATERIALIZED VIEW';

      return {
        ...warning(`The materialized view ${name} ${trouble}: ${reason}.`),
        advice: manualWay(
          `Fix the cause, and run \`${cure}\`. If this is on purpose, add \`${VIEW_CHECK_NAME}/${name}\` to \`accept_warnings\`.`,
        ),
      };
    }),
};
