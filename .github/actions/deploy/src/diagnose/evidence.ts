import { hostPort } from '#compiler/contract/address.ts';
import type { ClusterJson, CompiledHost, ServiceName } from '#compiler/contract/cluster-json.ts';
import { beServiceName } from '#compiler/emit/service-folders.ts';
import { type ListeningNode, listeningNodesOf, neededPorts } from '#compiler/ports/connections.ts';
import { shortenText } from '../base/safe-text/visible.ts';
import type { ConnectResult, MachineCheckInput } from '../planner/conditions/condition.ts';
import { type Route, routesOfLookFrom } from '../planner/conditions/routes.ts';
import { type ClusterNode, type ClusterView, readOnlyView } from '../planner/world/cluster-view.ts';
import { isAnswering, lacksData, seemsToServe } from '../planner/world/nodes/node-state.ts';
import { allServicesOf } from '../planner/world/nodes/placement.ts';
import { isAtConnectionLimit, type World } from '../planner/world/world.ts';
import type { ProbeAnswer, ProbeQuestion } from '../remote/machine/observation/probe.ts';
import { cleanLogLines, linesAfterLastMatch, linesSinceLastSuccessfulStart } from './logs.ts';
import { routeQuestions } from './machine-checks.ts';

/** Everything that is known about one unhealthy node. */
export interface NodeEvidence {
  readonly view: ClusterView;
  readonly node: ClusterNode;
  /** The node's ErrMsg in SHOW FRONTENDS or SHOW BACKENDS; '' if there is none. */
  readonly statusRowError: string;
  /** The machine's answer to the diagnostic probe; null if it was not probed or did not answer. */
  readonly probeAnswer: ProbeAnswer | null;
  /** Log lines of the service since it was last up, newest last. */
  readonly logSinceLastUp: string;
  /**
   * The lines of `logSinceLastUp` since the node last finished waiting for other nodes. A wait that is logged here still lasts.
   */
  readonly logOfCurrentWait: string;
  /** The connections that the node needs, each with the result of a test. */
  readonly routes: readonly (Route & { readonly connectResult: ConnectResult })[];
}

export function collectNodeEvidence(
  view: ClusterView,
  node: ClusterNode,
  answers: ReadonlyMap<string, ProbeAnswer>,
): NodeEvidence {
  const probeAnswer = answers.get(node.host.address) ?? null;
  const ownLogs = (probeAnswer?.logs ?? []).filter(log =>
    log.name.startsWith(`${node.service.name}/`),
  );
  const linesByLog = relevantLogs(ownLogs).map(({ name, text }) => {
    const lines = cleanLogLines(text);
    return name.endsWith('.out')
      ? linesAfterLastMatch(STARTS, lines)
      : linesSinceLastSuccessfulStart(lines);
  });

  return {
    view,
    node,
    statusRowError: shortenText(node.row?.err_msg ?? '', 300),
    probeAnswer,
    logSinceLastUp: linesByLog.flat().join('\n'),
    logOfCurrentWait: linesByLog
      .flatMap(lines => linesAfterLastMatch(WAIT_ENDED, lines))
      .join('\n'),
    routes: routesOfNode(view, node).map(route => ({
      ...route,
      connectResult:
        answers.get(route.fromAddress)?.connectResultsByTarget[
          hostPort(route.toAddress, route.port)
        ] ?? 'unknown',
    })),
  };
}

/** Returns the facts about an unhealthy node's machine, for checks of that machine; null if it did not answer. */
export const machineEvidenceOf = ({
  view,
  node: { host, machine },
  probeAnswer,
}: NodeEvidence): MachineCheckInput | null =>
  machine === null
    ? null
    : { host, machine, fleet: view, ...(probeAnswer !== null && { probeAnswer }) };

/**
 * Matches the log lines that show that a starting node has finished waiting for other nodes. Even a healthy node waits
 * briefly, for a ready FE and for its own registration. The lines come from our entrypoint scripts, and from StarRocks'
 * NodeMgr once a helper has told the FE its role.
 */
const WAIT_ENDED =
  /-entrypoint: (?:founding|joining|starting) |get fe node type \w+, name|Got role: |finished to get cluster id/;

/**
 * Matches the line that StarRocks' start scripts write into `fe.out` and `be.out` at each start. These files have no
 * line for a successful start, so only their part after this line is read.
 */
const STARTS = /^start time: /;

/** The line formats of an FE, of a BE, and of our entrypoints. */
const STARROCKS_LINE = /^\S+ \S+ (?:INFO|WARN|ERROR) |^[IWEF]\d{4,8} \d\d:|-entrypoint: /m;

/**
 * Chooses the logs to search for symptoms. If the container's own log has StarRocks' lines, only that log is used,
 * because the log files then repeat it or are outdated.
 */
function relevantLogs(logs: ProbeAnswer['logs']): ProbeAnswer['logs'] {
  const containerLogs = logs.filter(
    log => log.name.endsWith('/container.log') && STARROCKS_LINE.test(log.text),
  );
  return containerLogs.length > 0
    ? containerLogs
    : logs.filter(log => !ONLY_WARNINGS.test(log.name));
}

/**
 * Matches the names of StarRocks' warning logs. A diagnosis skips them: they do not show when the process was last up,
 * and `fe.log` and `be.INFO` contain the same warnings.
 */
const ONLY_WARNINGS = /\/(?:fe\.warn\.log|(?:be|cn)\.WARNING)$/;

/** Returns the unhealthy nodes, except those on machines in maintenance. */
export const unhealthyNodes = (view: ClusterView): ClusterNode[] =>
  [...view.frontends, ...view.backends].filter(
    node =>
      !node.host.maintenance &&
      !seemsToServe(node) &&
      !(view.rows === null && isWellAlone(view, node)),
  );

/**
 * Whether a node needs no search for a cause while there is no leader to report on it: a BE that answers and has its
 * data, or an FE that only lacks a free connection, which a health check reports.
 */
const isWellAlone = ({ world }: ClusterView, node: ClusterNode): boolean =>
  node.service.kind === 'be'
    ? isAnswering(node) && !lacksData(node)
    : isAtConnectionLimit(world, node.key);

/**
 * The log files to read for each kind of node. The container's own log repeats fe.log and all lines of a BE, but these
 * files remain when the container is removed.
 */
const FILES: Readonly<Record<'fe' | 'be' | 'cn', readonly string[]>> = {
  fe: ['fe.log', 'fe.warn.log', 'fe.out'],
  be: ['be.INFO', 'be.WARNING', 'be.out'],
  cn: ['cn.INFO', 'cn.WARNING', 'cn.out'],
};

function logsOf(node: Pick<ClusterNode, 'service'>, lines: number): ProbeQuestion[] {
  const { name, kind } = node.service;
  const folder = node.service.folders.find(({ use }) => use === 'log')?.host;
  const files = folder === undefined ? [] : FILES[name === beServiceName('cn') ? 'cn' : kind];

  return [
    { kind: 'log', service: name, lineCount: lines },
    ...files.map(
      (file): ProbeQuestion => ({
        kind: 'file',
        logName: `${name}/${file}`,
        path: `${folder}/${file}`,
        lineCount: lines,
      }),
    ),
  ];
}

const LINES_FOR_DIAGNOSIS = 300;
const LINES_FOR_LOGS_COMMAND = 2000;

/** Returns the probe requests with which the `logs` command fetches the last log lines of a machine's services. */
export const probesForServiceLogs = (
  host: CompiledHost,
  chosenName: ServiceName | null,
): ProbeQuestion[] =>
  allServicesOf(host)
    .filter(service => chosenName === null || service.name === chosenName)
    .flatMap(service =>
      'data' in service
        ? { kind: 'log', service: service.name, lineCount: LINES_FOR_LOGS_COMMAND }
        : logsOf({ service }, LINES_FOR_LOGS_COMMAND),
    );

/**
 * Returns the probes to run on each machine in order to tell the causes apart. A connection is tested from the machine
 * that needs it.
 */
export function probesForDiagnosis(
  desired: ClusterJson,
  world: World,
): Map<string, ProbeQuestion[]> {
  const view = readOnlyView(desired, world);
  const unhealthy = unhealthyNodes(view);
  const routesOfUnhealthy = unhealthy.flatMap(node => routesOfNode(view, node));

  const questionsByHost = desired.hosts.map((host): [string, ProbeQuestion[]] => {
    const { address, deploy_dir } = host;
    const ownNodes = unhealthy.filter(node => node.host.address === address);
    const routes = [
      ...routesOfUnhealthy.filter(route => route.fromAddress === address),
      ...routesOfLookFrom(view, host),
    ];
    const questions: ProbeQuestion[] = [
      ...(ownNodes.length === 0
        ? []
        : [{ kind: 'machine', address, deployFolder: deploy_dir } as const]),
      ...ownNodes.flatMap(node => [
        { kind: 'container', service: node.service.name } as const,
        ...logsOf(node, LINES_FOR_DIAGNOSIS),
      ]),
      ...routeQuestions(routes),
    ];
    return [address, questions];
  });

  return new Map(questionsByHost.filter(([, questions]) => questions.length > 0));
}

/** Returns the connections between this node and one FE without which the node cannot come up. */
function routesOfNode(view: ClusterView, node: ClusterNode): Route[] {
  const ownAddress = node.host.address;
  const others = view.frontends.filter(
    frontend => frontend.host.address !== ownAddress && frontend.machine !== null,
  );
  // Prefer the leader, because the node needs that FE most.
  const [peer] = others.toSorted(
    (a, b) =>
      Number(b.host.address === view.rows?.leader) - Number(a.host.address === view.rows?.leader),
  );
  if (peer === undefined) return [];

  const routesBetween = (from: ClusterNode, to: ClusterNode): Route[] => {
    const callers = asListeningNodes(view, from).map(({ kind }) => kind);
    return neededPorts(view.desired, callers, asListeningNodes(view, to))
      .filter(({ isVital }) => isVital)
      .map(port => ({ ...port, fromAddress: from.host.address, toAddress: to.host.address }));
  };

  return [...routesBetween(node, peer), ...routesBetween(peer, node)];
}

const asListeningNodes = ({ desired }: ClusterView, { service }: ClusterNode): ListeningNode[] =>
  listeningNodesOf(
    desired,
    service.kind === 'fe' ? { fe: service, be: [] } : { fe: null, be: [service] },
  );
