/** Docker restarts a node that has crashed, so the node is up again before any other check looks. */

import { anyOf, command, DEPLOY, way, yamlKeyUnder } from '../base/way-out.ts';
import {
  type AlertContext,
  failure,
  type HealthCheck,
  judgeReading,
  type NodeFacts,
  type Trouble,
  timedOutScrapes,
  warning,
} from './health-check.ts';

/** Fewer restarts are no sign of damage: a leader exits whenever it loses its quorum, or hands over. */
export const MANY_RESTARTS = 3;

/** How long reports mention an exit. */
export const RECENT_EXIT_MS = 24 * 3_600_000;

const RESET_COUNT = way`When the cause is fixed, ${command('restart')} resets the count.`;

/** The check's own advice leads from an alert to `status`, which prints this. */
const FIND_CAUSE = anyOf('Its log has the cause, right before each start.', RESET_COUNT);

export const LACK_OF_MEMORY = way`Leave more memory to the machine: lower ${yamlKeyUnder('resources', 'memory')}, or \`fe_heap\` and \`mem_limit\` if they are set, and ${DEPLOY}.`;

const judgeCrashes = (facts: NodeFacts): Trouble | null =>
  judgeReading(facts.crashes, `the containers on ${facts.address}`, crashes => {
    if (crashes === null || crashes.restarts < MANY_RESTARTS) return null;

    const { node, restarts, lastAt, kernelLine } = crashes;
    const message = `The ${node} on ${facts.address} has exited ${restarts} times, and Docker last restarted it at ${lastAt} UTC.`;
    if (kernelLine === null) return { ...warning(message), advice: FIND_CAUSE };

    return {
      ...failure(`${message} The kernel killed it: "${kernelLine}".`),
      advice: anyOf(LACK_OF_MEMORY, RESET_COUNT),
    };
  });

/** A BE with a login refuses each scrape while no FE leads, which looks like a crash. */
const whileLed = ({ backendsNeedLeader, metricSelector }: AlertContext): string =>
  backendsNeedLeader
    ? `\n  and on (cluster) ${metricSelector('node_info', { type: 'is_master' })}`
    : '';

const crashCheck = (
  subject: 'fe' | 'be',
  alertName: string,
  target: Readonly<Record<string, string>>,
): HealthCheck => ({
  name: `${subject}-crashes`,
  subject,
  modes: 'both',
  code: 'D_CRASHES',
  healthyStateText: 'a process that keeps running',
  warnsWhen: `for a day after a crash, if Docker has restarted the node ${MANY_RESTARTS} times since a deploy, a person or a boot started it`,
  failsWhen: 'if the kernel killed the node for lack of memory',
  whyItMatters: 'Each crash fails the queries and loads that run there.',
  advice: anyOf(
    way`Run ${command('status')}, which quotes the log before the last exit.`,
    RESET_COUNT,
  ),
  judge: judgeCrashes,
  alert: context => ({
    name: alertName,
    severity: 'warning',
    expr: `resets((${context.metricSelector('up', { ...target, maintenance: '' })}\n  unless ${timedOutScrapes(context, target)}${subject === 'be' ? whileLed(context) : ''})[30m:15s]) >= ${MANY_RESTARTS}`,
    for: '1m',
    summary:
      '{{ $labels.service }} on {{ $labels.host }} has gone down {{ $value }} times in 30 minutes.',
    comment:
      'A deploy or a reboot stays below this limit. A restart between two scrapes is not counted, nor is a timeout.',
  }),
});

export const CRASH_CHECKS: readonly HealthCheck[] = [
  crashCheck('fe', 'StarRocksFeCrashes', { service: 'starrocks-fe' }),
  crashCheck('be', 'StarRocksBeCrashes', { role: 'be' }),
];
