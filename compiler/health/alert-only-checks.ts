/**
 * Checks that only Prometheus judges, because they need the history of a metric. Commands report a node that is down
 * at once, as a difference from cluster.yaml. The leader's metrics are 0 on all other FEs.
 */

import { anyOf, byHand, command, manualWay, way, worded } from '../base/way-out.ts';
import { type AlertContext, type HealthCheck, timedOutScrapes } from './health-check.ts';

const leader = ({ metricSelector }: AlertContext): string =>
  metricSelector('node_info', { type: 'is_master' });

const draining = ({ metricSelector }: AlertContext): string =>
  `${metricSelector('node_info', { type: 'be_node_num', state: 'decommissioned' })} > 0`;

/** Counts BEs and compute nodes together; StarRocks reports them separately. */
const backendCount = ({ metricSelector }: AlertContext, state: string): string =>
  `sum by (cluster, host) (${metricSelector('node_info', { state }, ['type=~"be_node_num|cn_node_num"'])})`;

function noLeaderExpression(context: AlertContext): string {
  const frontends = { service: 'starrocks-fe' };
  const timedOut = timedOutScrapes(context, frontends);
  const journal = context.metricSelector('starrocks_fe_max_journal_id');

  return `count by (cluster) (${context.metricSelector('up', frontends)} unless ${timedOut})
  unless on (cluster) ${leader(context)}
  unless on (cluster) (${journal} > ${journal} offset 1m
    and on (cluster) ${timedOut})`;
}

export const NODE_DOWN_CHECKS: readonly HealthCheck<'cluster'>[] = [
  {
    name: 'no-leader',
    subject: 'cluster',
    modes: 'both',
    healthyStateText: 'a leader',
    failsWhen: 'when no FE has led for a minute',
    whyItMatters: 'Nobody can load data or change a table.',
    advice: way`Run ${command('status')}: it says which followers are missing, and why. The cluster elects a leader as soon as a majority of them runs.`,
    alert: context => ({
      name: 'StarRocksNoLeader',
      severity: 'critical',
      expr: noLeaderExpression(context),
      comment:
        'An FE whose metrics time out may still lead. It does if the journal of another FE grows.\nIf all FEs time out, only StarRocksFeDown fires.',
      for: '1m',
      summary:
        'No FE has led the cluster {{ $labels.cluster }} for a minute: nobody can load data or change a table.',
    }),
  },
  {
    name: 'fe-down',
    subject: 'cluster',
    modes: 'both',
    healthyStateText: 'an answer from each FE',
    failsWhen: 'when an FE that is not in maintenance has not answered for 2 minutes',
    whyItMatters: 'The cluster stops when half of its followers are down.',
    advice: way`Run ${command('status')}: it names the cause, and the command that repairs only this FE.`,
    alert: ({ metricSelector }) => ({
      name: 'StarRocksFeDown',
      severity: 'critical',
      expr: `${metricSelector('up', { service: 'starrocks-fe', maintenance: '' })} == 0`,
      for: '2m',
      summary: 'The FE on {{ $labels.host }} has not answered for 2 minutes.',
    }),
  },
  {
    name: 'be-down',
    subject: 'cluster',
    modes: 'both',
    healthyStateText: 'an answer from each BE',
    failsWhen:
      'when a BE or compute node that is not in maintenance has not answered for 5 minutes',
    whyItMatters:
      "A BE's tablets lack a replica then. Without a compute node, the others get its work, and must fill their caches.",
    advice: way`Run ${command('status')}: it names the cause, and the command that repairs only this node.`,
    alert: context => ({
      name: 'StarRocksBeDown',
      severity: 'critical',
      expr: `${context.metricSelector('up', { role: 'be', maintenance: '' })} == 0${context.backendsNeedLeader ? `\n  and on (cluster) ${leader(context)}` : ''}`,
      for: '5m',
      summary: '{{ $labels.service }} on {{ $labels.host }} has not answered for 5 minutes.',
      comment: `A BE with many tablets needs minutes to start.${context.backendsNeedLeader ? '\nWhile no FE leads, nobody can check the login for its metrics.' : ''}`,
    }),
  },
  {
    name: 'no-heartbeat',
    subject: 'cluster',
    modes: 'both',
    healthyStateText: 'a heartbeat from each BE',
    failsWhen: 'when the leader has not heard a running BE or compute node for 5 minutes',
    whyItMatters: 'The leader does not use that node.',
    advice: way`Run ${command('status')}: it shows which node is not alive. Look for a firewall between the leader and heartbeat_service_port of that node.`,
    alert: context => ({
      name: 'StarRocksBeWithoutHeartbeat',
      severity: 'critical',
      expr: `${backendCount(context, 'total')}
  - ${backendCount(context, 'alive')} > 0
  and on (host) ${leader(context)}
  unless on (cluster) ${context.metricSelector('up', { role: 'be' })} == 0`,
      for: '5m',
      summary:
        'All BEs and compute nodes of {{ $labels.cluster }} answer, but the leader on {{ $labels.host }} gets no heartbeat from {{ $value }} of them and does not use them.',
    }),
  },
];

export const STALLED_WORK_CHECKS: readonly HealthCheck<'cluster'>[] = [
  {
    name: 'tablets-unhealthy',
    subject: 'cluster',
    modes: 'shared-nothing',
    healthyStateText: 'repairs of tablets that end',
    warnsWhen: 'when StarRocks has been repairing tablets for 30 minutes',
    whyItMatters: 'Another failure may cost the last replica.',
    advice: way`Run ${command('status')} to see whether a BE is missing. \`SHOW PROC '/statistic'\` names the databases with unhealthy tablets.`,
    alert: context => ({
      name: 'StarRocksUnhealthyTablets',
      severity: 'warning',
      expr: `sum by (cluster) (
  ${context.metricSelector('starrocks_fe_scheduled_pending_tablet_num', { type: 'REPAIR' })}
  + ${context.metricSelector('starrocks_fe_scheduled_running_tablet_num', { type: 'REPAIR' })}
) > 0
  unless on (cluster) ${draining(context)}`,
      for: '30m',
      summary:
        'StarRocks has been repairing tablets of {{ $labels.cluster }} for 30 minutes, and {{ $value }} repairs are still queued or running.',
      comment:
        'Releases before 3.5.6 do not have these metrics, and the rule never fires there.\nA drain moves tablets by the same means, so the rule is silent during one.\nStarRocks queues no repair that no BE can take, as with one of three BEs down: StarRocksBeDown fires then.',
    }),
  },
  {
    name: 'loads-fail',
    subject: 'cluster',
    modes: 'both',
    healthyStateText: 'transactions that succeed',
    warnsWhen: 'when more than a tenth of the transactions of 15 minutes have failed',
    whyItMatters: 'Their rows are missing.',
    advice: manualWay(
      "Run `SHOW PROC '/transactions'` for the databases, then `SHOW PROC '/transactions/DbId/finished'`: Reason says why each was aborted. Those in `_statistics_` are StarRocks' own, and may fail while a BE is down.",
    ),
    alert: ({ metricSelector }) => ({
      name: 'StarRocksLoadsFail',
      severity: 'warning',
      expr: `sum by (cluster) (increase(${metricSelector('starrocks_fe_txn_failed')}[15m])) > 5
  and
sum by (cluster) (increase(${metricSelector('starrocks_fe_txn_failed')}[15m]))
  > 0.1 * sum by (cluster) (increase(${metricSelector('starrocks_fe_txn_begin')}[15m]))`,
      for: '5m',
      summary:
        '{{ $value | printf "%.0f" }} transactions of {{ $labels.cluster }} failed in 15 minutes, more than a tenth of all: loads, or the writes of StarRocks into its own statistics.',
      comment:
        'The metric does not tell databases apart, and information_schema.loads has no failed row for such a write.',
    }),
  },
  {
    name: 'drain-stuck',
    subject: 'cluster',
    modes: 'shared-nothing',
    healthyStateText: 'a drain that goes on',
    warnsWhen: 'when no tablet has left a draining BE for 30 minutes',
    whyItMatters: 'The BE cannot leave the cluster.',
    advice: anyOf(
      way`${byHand('other', 'look for tables with more replicas than there are other BEs, and for full disks')}. ${command('status')} shows how many tablets are left.`,
      way`To keep the BE, ${worded({ edit: 'revert' }, 'put it back into `cluster.yaml`')} and run ${command('deploy')}.`,
    ),
    alert: context => ({
      name: 'StarRocksDrainStuck',
      severity: 'warning',
      expr: `max by (cluster, backend) (${context.metricSelector('starrocks_fe_tablet_num')}) > 0
  and max by (cluster, backend) (${context.metricSelector('starrocks_fe_tablet_num')})
    >= max by (cluster, backend) (${context.metricSelector('starrocks_fe_tablet_num')} offset 30m)
  and on (cluster) ${draining(context)}
  unless on (cluster, backend) ${context.metricSelector('up', { role: 'be' })}`,
      for: '5m',
      summary:
        'The BE {{ $labels.backend }} is draining, but none of its {{ $value }} tablets has left it for 30 minutes.',
      comment: 'A BE that leaves is no longer in targets.yml, so it has no `up`.',
    }),
  },
];
