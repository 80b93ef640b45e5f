import { hostPort } from '#compiler/contract/address.ts';
import type { ConnectResult, MachineEvidence } from '../conditions/condition.ts';
import type { Route } from '../conditions/ways.ts';
import type { ProbeAnswer } from '../machine/probe.ts';
import { shortenText } from '../safe-text/visible.ts';
import type { ClusterNode, ClusterView } from '../world/situation.ts';
import { cleanLogLines, linesAfterLast, linesSinceLastUp } from './log-lines.ts';
import { routesOfNode } from './questions.ts';

/** Everything that is known about one unhealthy node. */
export interface NodeEvidence {
  readonly v: ClusterView;
  readonly node: ClusterNode;
  /** ErrMsg of its row; '' if there is none. */
  readonly error: string;
  /** null if the machine was not asked or gave no answer. */
  readonly answer: ProbeAnswer | null;
  /** Log lines of the service since it was last up, newest last. */
  readonly log: string;
  /** The end of `log`, where the node may still be waiting for others. */
  readonly waiting: string;
  /** The connections that the node needs, each with the result of a test. */
  readonly routes: readonly (Route & { readonly found: ConnectResult })[];
}

export function evidenceOf(v: ClusterView, node: ClusterNode, answers: ReadonlyMap<string, ProbeAnswer>): NodeEvidence {
  const answer = answers.get(node.host.address) ?? null;
  const lines = relevantLogs((answer?.logs ?? []).filter(log => log.name.startsWith(`${node.service.name}/`))).map(
    log =>
      log.name.endsWith('.out')
        ? linesAfterLast(STARTS, cleanLogLines(log.text))
        : linesSinceLastUp(cleanLogLines(log.text)),
  );
  return {
    v,
    node,
    error: shortenText(node.row?.err_msg ?? '', 300),
    answer,
    log: lines.flat().join('\n'),
    waiting: lines.flatMap(all => linesAfterLast(WAIT_ENDED, all)).join('\n'),
    routes: routesOfNode(v, node).map(route => ({
      ...route,
      found: answers.get(route.from)?.reach[hostPort(route.to, route.port)] ?? 'unknown',
    })),
  };
}

/** Returns the machine of the node; null if it did not answer. */
export const machineEvidenceOf = ({ v, node: { host, machine }, answer }: NodeEvidence): MachineEvidence | null =>
  machine === null ? null : { host, machine, fleet: v, ...(answer !== null && { answer }) };

/**
 * Matches the lines that end a wait. Every healthy join waits a little, for an FE that is ready and for its own row.
 * The lines come from our entrypoints, and from NodeMgr once a helper has told the FE its role.
 */
const WAIT_ENDED =
  /-entrypoint: (?:founding|joining|starting) |get fe node type \w+, name|Got role: |finished to get cluster id/;

/** StarRocks' start scripts write this into `fe.out` and `be.out`, which never say that the process is up. */
const STARTS = /^start time: /;

/** The line formats of an FE, of a BE, and of our entrypoints. */
const STARROCKS_LINE = /^\S+ \S+ (?:INFO|WARN|ERROR) |^[IWEF]\d{4,8} \d\d:|-entrypoint: /m;

/** Prefers the container's log if it has StarRocks' lines: the log files then only repeat them, or are outdated. */
function relevantLogs(logs: ProbeAnswer['logs']): ProbeAnswer['logs'] {
  const console = logs.filter(log => log.name.endsWith('/container.log') && STARROCKS_LINE.test(log.text));
  return console.length > 0 ? console : logs.filter(log => !ONLY_WARNINGS.test(log.name));
}

/** These files never say that the process is up, and `fe.log` and `be.INFO` have the same lines. */
const ONLY_WARNINGS = /\/(?:fe\.warn\.log|(?:be|cn)\.WARNING)$/;
