/** Docker restarts a node that has crashed, and a minute later only the log of its container shows why. */

import { plural } from '#compiler/base/message-text.ts';
import { LACK_OF_MEMORY, RECENT_EXIT_MS } from '#compiler/health/crash-checks.ts';
import type { ClusterNode, ClusterView } from '../planner/world/cluster-view.ts';
import { isContainerRunning } from '../planner/world/nodes/node-state.ts';
import type { ProbeAnswer, ProbeQuestion } from '../remote/machine/observation/probe.ts';
import { adviceOfCause, KNOWN_CAUSES } from './causes.ts';
import { collectNodeEvidence } from './evidence.ts';
import { lastLogError, withoutLogPrefix } from './logs.ts';

/** How much of the log before a restart is read. Docker waits up to a minute before it restarts a container. */
const LOG_WINDOW_MS = 180_000;

const startedAtMs = ({ container }: ClusterNode): number => Date.parse(container?.started_at ?? '');

/** Returns the running nodes whose process has exited in the last day. A start by a person or a deploy resets Docker's count. */
export const recentlyExitedNodes = (view: ClusterView, now: Date): ClusterNode[] =>
  [...view.frontends, ...view.backends].filter(
    node =>
      isContainerRunning(node) &&
      (node.container?.restarts ?? 0) > 0 &&
      now.getTime() - startedAtMs(node) < RECENT_EXIT_MS,
  );

/** Returns the probes for the last lines that these nodes wrote before they exited, by machine. */
export function probesForExits(nodes: readonly ClusterNode[]): Map<string, ProbeQuestion[]> {
  const probeOf = (node: ClusterNode): ProbeQuestion => ({
    kind: 'period',
    service: node.service.name,
    since: new Date(startedAtMs(node) - LOG_WINDOW_MS),
    until: new Date(startedAtMs(node)),
  });
  return new Map(
    nodes.map(({ host }) => [host.address, nodes.filter(node => node.host === host).map(probeOf)]),
  );
}

/**
 * Returns a warning that names the exit and its cause.
 * @param answers to `probesForExits`
 */
export function describeExit(
  view: ClusterView,
  node: ClusterNode,
  answers: ReadonlyMap<string, ProbeAnswer>,
): string {
  const time = new Date(startedAtMs(node)).toISOString().slice(0, 16).replace('T', ' ');
  const restarts = plural(node.container?.restarts ?? 0, 'restart');
  const exit = `${node.key} exited, and Docker restarted it at ${time} UTC (${restarts} in all).`;

  const kill = node.machine?.recent_exits?.[node.service.name]?.kernel_line ?? null;
  if (kill !== null) return `${exit} The kernel killed it: "${kill}". ${LACK_OF_MEMORY.hint}`;

  const evidence = collectNodeEvidence(view, node, answers);
  const log = evidence.logSinceLastUp;
  for (const knownCause of KNOWN_CAUSES) {
    const seen = knownCause.symptom(evidence);
    // Other signs than lines of that log are about the process that runs now.
    if (seen === null || !log.includes(seen)) continue;

    const { hint } = adviceOfCause(knownCause, evidence);
    return `${exit} It had logged "${withoutLogPrefix(seen)}". ${knownCause.cause} ${hint}`;
  }

  const error = lastLogError(log);
  const quote = error === null ? '' : ` Its last error was "${withoutLogPrefix(error)}".`;
  return `${exit}${quote} Look at \`docker logs --until ${node.container?.started_at} ${node.service.name}\` on that machine, and at \`dmesg\` for a lack of memory.`;
}
