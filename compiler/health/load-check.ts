/** The health check of routine loads. */
import { type HealthCheck, judgeReading, type StoppedLoad, warning } from './health-check.ts';
import { type Advice, manualWay } from './way-out.ts';

const NAME = 'routine-load-paused';

/** Returns the jobs, as `database.job`, that `accept_warnings` names as `routine-load-paused/database.job`. */
export const acceptedLoadNames = (acceptedWarnings: readonly string[]): string[] =>
  acceptedWarnings.flatMap(entry => (entry.startsWith(`${NAME}/`) ? entry.slice(NAME.length + 1) : []));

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
  healthyStateText: 'routine loads that run',
  warnsWhen: `when a routine load is paused, was cancelled within about a day, or fails or lags and has loaded no message of the last ${STALLED_LOAD_MINUTES} minutes`,
  whyItMatters: 'Messages that expire meanwhile are lost.',
  advice: manualWay(
    'Fix the reason that `information_schema.routine_load_jobs` shows. Then run `RESUME ROUTINE LOAD`, or create a cancelled job again.',
  ),
  judge: reading =>
    judgeReading(reading, 'the routine loads', load => ({
      ...warning(
        `The routine load ${load.name} ${TEXTS[load.state][0]}: ${load.reason || 'StarRocks forgot the reason when the leader changed'}.`,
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
      summary: '{{ $value }} routine loads of {{ $labels.cluster }} are paused or cancelled, and load nothing.',
      comment:
        'The metric counts jobs by state. It names none, and a job that cannot reach its source counts as running.',
    };
  },
};
