import { quoteCommand } from '#compiler/base/command-text.ts';
import { type Advice, anyOf, byHand, command, way } from '#compiler/base/way-out.ts';
import type {
  BeService,
  ClusterJson,
  CompiledHost,
  FeService,
} from '#compiler/contract/cluster-json.ts';
import { declaredReleaseOf } from '../world/canary/canary.ts';
import {
  type ClusterView,
  frontendRoleDiffers,
  isFrontend,
  observedReleases,
  readOnlyView,
  wasNodeNeverDeployed,
} from '../world/cluster-view.ts';
import { isKeptFromStarting, missingDataDiskOf } from '../world/disks/missing-mounts.ts';
import { isTimedOutAnswer, memberEndpoint, nodeKindOfMember } from '../world/nodes/member-rows.ts';
import { adviceForAbsentMachine, RUN_DEPLOY } from '../world/nodes/node-advice.ts';
import { isDown } from '../world/nodes/node-state.ts';
import {
  declaredAndReportedPorts,
  declaredEndpoint,
  isComputeService,
  nodeHostAndPort,
  nodeServicesOf,
} from '../world/nodes/placement.ts';
import {
  type BackendRow,
  type ClusterStatusRows,
  type FrontendRow,
  isBackendAt,
} from '../world/nodes/status-rows.ts';
import {
  deployMarkerOfOtherCluster,
  didForeignStarRocksAnswer,
  type UndeclaredMember,
  undeclaredMembers,
} from '../world/nodes/unmatched-members.ts';
import { isMajorityLost, lostMajorityProblem } from '../world/recovery/lost-majority.ts';
import { releaseInVersion } from '../world/releases/image-releases.ts';
import {
  errorAnswerOf,
  findNodeContainer,
  findReachedMachine,
  isAtConnectionLimit,
  nodeKey,
  type World,
} from '../world/world.ts';
import { overwrittenFileDeviations } from './adopted-deviations.ts';
import { backupRoleDeviations } from './backups.ts';
import type { Deviation } from './deviation.ts';
import { drainDeviation } from './drains.ts';
import { healthDeviations } from './health-deviations.ts';
import { httpLoginDeviations } from './http-login.ts';
import { undecidedPortDeviations } from './open-ports.ts';
import { undecidedPasswordDeviations } from './open-root.ts';
import {
  blacklistDeviations,
  lostDataDeviations,
  manuallyChangedSettingWarnings,
  proxyAndMonitoringDeviations,
  sqlManagedConfigDeviations,
  unreadableSettingDeviations,
} from './service-deviations.ts';
import { strandedFrontendDeviations } from './stranded-frontends.ts';
import { unexpectedMemberChanges } from './unexpected-changes.ts';

/**
 * Checks that the cluster matches generated/, and that nodes which the run did not touch are unchanged.
 * @param before the state before the first step; null skips the second check
 * @param named `address/service` of the nodes that steps of this run touched
 * @returns [] if the cluster is as declared
 */
export function verifyCluster(
  desired: ClusterJson,
  before: World | null,
  after: World,
  named: ReadonlySet<string>,
): Deviation[] {
  const view = readOnlyView(desired, after);
  const ownCluster = withoutOtherClusters(desired, after);

  const deviations = after.cluster.known
    ? deviationsWithRows(view, ownCluster, after.cluster.value, { before, named })
    : deviationsWithoutRows(view, ownCluster, after.cluster.reason);
  return [...deviations, ...proxyAndMonitoringDeviations(ownCluster, after)];
}

/**
 * Returns what the machines alone show, when no FE has answered with the leader's rows.
 * @param ownCluster the declaration without the machines of other clusters
 */
function deviationsWithoutRows(
  view: ClusterView,
  ownCluster: ClusterJson,
  reason: string,
): Deviation[] {
  const { desired, world } = view;
  const ownView = readOnlyView(ownCluster, world);
  const hasMachinesOfOtherCluster = ownCluster.hosts.length < desired.hosts.length;

  const silentNodes = ownCluster.hosts
    .flatMap(host => silentNodeDeviations(host, world))
    .map(deviation => explainStoppedNode(view, deviation));
  const hasKnownCause = ({ node, hint }: Deviation): boolean =>
    hint === START_ADVICE.hint ||
    hint === RESUME_REBOOT_HINT ||
    errorAnswerOf(world, node ?? '') !== null;

  return [
    ...explainMissingRows(ownView, reason, hasMachinesOfOtherCluster),
    ...lostDataDeviations(ownCluster, world),
    ...overwrittenFileDeviations(view),
    ...strandedFrontendDeviations(view),
    ...healthDeviations(ownView),
    ...silentNodes.filter(hasKnownCause),
  ];
}

/**
 * Compares the leader's rows and the machines with the declaration, and with the rows from before the run.
 * @param ownCluster the declaration without the machines of other clusters
 */
function deviationsWithRows(
  view: ClusterView,
  ownCluster: ClusterJson,
  rows: ClusterStatusRows,
  { before, named }: { readonly before: World | null; readonly named: ReadonlySet<string> },
): Deviation[] {
  const { desired, world } = view;
  // A node that was never deployed cannot answer, and is reported as missing.
  const undeployed = new Set(
    [...view.frontends, ...view.backends].filter(wasNodeNeverDeployed).map(({ key }) => key),
  );

  const deviations = [
    ...clusterWideDeviations(view, rows),
    ...undecidedPasswordDeviations(desired, rows),
    ...undecidedPortDeviations(view),
    ...httpLoginDeviations(view),
    ...backupRoleDeviations(desired, rows),
    ...heldBalanceDeviations(desired, world),
    ...blacklistDeviations(view),
    ...clusterIdDeviations(ownCluster, world, rows),
    ...strandedFrontendDeviations(view),
    ...overwrittenFileDeviations(view),
    ...lostDataDeviations(ownCluster, world),
    ...ownCluster.hosts.flatMap(host => [
      ...(host.fe === null ? [] : frontendDeviations(view, host, host.fe, rows)),
      ...host.be.flatMap(be => backendDeviations(view, host, be, rows)),
      ...silentNodeDeviations(host, world).filter(({ node }) => !undeployed.has(node ?? '')),
      ...wrongImages(host, world),
      ...disksLostSet(host, world),
    ]),
    ...undeclaredMemberDeviations(view),
    ...healthDeviations(readOnlyView(ownCluster, world)),
    ...manuallyChangedSettingWarnings(view),
    ...(before === null
      ? []
      : unexpectedMemberChanges([...desired.hosts, ...world.leaving_hosts], before, rows, named)),
  ];

  // Report unreadable settings only if there is no error: a failed node can be their cause, and matters more.
  const hasError = deviations.some(({ severity }) => severity === 'error');
  const unread = hasError ? [] : unreadableSettingDeviations(view);
  return [...deviations.map(deviation => explainStoppedNode(view, deviation)), ...unread];
}

/**
 * Leaves out the machines of other clusters. The run reports them separately, and their facts are not about this one.
 */
const withoutOtherClusters = (desired: ClusterJson, { hosts }: World): ClusterJson => ({
  ...desired,
  hosts: desired.hosts.filter(({ address }) => {
    const machine = hosts[address];
    return machine?.known !== true || deployMarkerOfOtherCluster(machine.value, desired) === null;
  }),
});

/**
 * Explains why no leader answers, with advice.
 * @param hasMachinesOfOtherCluster some declared machines belong to another cluster, which may be the reason
 */
function explainMissingRows(
  view: ClusterView,
  reason: string,
  hasMachinesOfOtherCluster: boolean,
): Deviation[] {
  const { frontends, world } = view;
  const missingRows = (why: string, hint: string): Deviation[] => [
    errorDeviation({
      kind: 'unknown',
      node: null,
      expected: "the leader's rows",
      found: why,
      message: `${why}.`,
      hint,
    }),
  ];

  if (isMajorityLost(view)) return missingRows(reason, lostMajorityProblem(view).hint);

  const fullFrontends = frontends.filter(({ key }) => isAtConnectionLimit(world, key));
  const mayHaveLeader =
    fullFrontends.some(({ key }) => errorAnswerOf(world, key)?.role !== undefined) ||
    !frontends.some(isDown);
  if (fullFrontends.length > 0 && mayHaveLeader)
    return missingRows('no FE takes a login', 'Free a connection first.');

  const hasSlowFrontend = frontends.some(({ key }) => isTimedOutAnswer(world.node_answers[key]));
  if (hasSlowFrontend)
    return missingRows(reason, 'Look again in a minute: FEs are slow to answer.');

  const wasDeployed = frontends.some(node => !wasNodeNeverDeployed(node));
  if (wasDeployed) {
    const hint = frontends.some(({ machine }) => machine === null)
      ? 'Make every machine reachable, then start the follower FEs that are down: more than half of them must run.'
      : START_FOLLOWERS_HINT;
    return missingRows(reason, hint);
  }

  const [missingDisk] = frontends.flatMap(node => missingDataDiskOf(node) ?? []);
  if (missingDisk !== undefined) return missingRows(reason, missingDisk.advice.hint);

  if (hasMachinesOfOtherCluster) return [];
  return missingRows(
    'no FE was deployed yet',
    `Run ${quoteCommand('deploy')}: it bootstraps the cluster.`,
  );
}

const START_ADVICE = way`Run ${command('start')}. To keep it down, set \`maintenance: true\` at its host in cluster.yaml.`;

const RESUME_REBOOT_HINT = `A deploy starts it. ${quoteCommand('reboot')} does too, and continues with the remaining machines.`;

/**
 * Adds to a deviation that the node was stopped on purpose, if its container has exited. Docker would have restarted a
 * container that exited on its own.
 */
function explainStoppedNode(
  { world: { hosts }, frontends, backends }: ClusterView,
  deviation: Deviation,
): Deviation {
  const { kind, severity, node: key, found } = deviation;
  const isNodeDown = (kind === 'dead' || kind === 'silent') && severity === 'error';
  if (!isNodeDown || key === null || findNodeContainer(hosts, key)?.state !== 'exited')
    return deviation;

  const node = [...frontends, ...backends].find(candidate => candidate.key === key);
  if (node !== undefined && isKeptFromStarting(node))
    return { ...deviation, found: `${found}: it cannot start` };

  const machine = hosts[key.split('/')[0] ?? ''];
  const { reboot_phase = 'done', lock } = machine?.known === true ? machine.value : { lock: null };
  if (reboot_phase === 'done')
    return { ...deviation, found: `${found}: it was stopped on purpose`, ...START_ADVICE };

  const ended = lock === null ? ', and ended too early' : '';
  return {
    ...deviation,
    found: `${found}: a run stopped it to reboot the machine${ended}`,
    hint: RESUME_REBOOT_HINT,
  };
}

/** The advice for a dead or silent node. It does not point to the logs, because the whole machine may be down. */
const DIAGNOSE_HINT = `Run ${quoteCommand('diagnose')}: it names the cause.`;

const START_FOLLOWERS_HINT =
  'Start the follower FEs that are down: more than half of them must run before one can lead.';

const errorDeviation = ({ kind, ...details }: Omit<Deviation, 'severity'>): Deviation => ({
  kind,
  severity: 'error',
  ...details,
});

function clusterWideDeviations(view: ClusterView, rows: ClusterStatusRows): Deviation[] {
  const sqlDeviations = sqlManagedConfigDeviations(view, null);
  if (rows.leader !== null) return [...sqlDeviations];

  const noLeader = errorDeviation({
    kind: 'no-leader',
    node: null,
    expected: 'one FE with Role LEADER',
    found: 'no row says LEADER',
    message: 'No row of SHOW FRONTENDS says LEADER.',
    hint: START_FOLLOWERS_HINT,
  });
  return [noLeader, ...sqlDeviations];
}

/** Reports tablet balancing that an interrupted release change has left off. A later run restores it. */
export function heldBalanceDeviations(desired: ClusterJson, after: World): Deviation[] {
  const hostsWithSavedSettings = desired.hosts.filter(
    ({ address }) =>
      findReachedMachine(after.hosts, address)?.fe.state.settings_before_upgrade != null,
  );
  if (hostsWithSavedSettings.length === 0) return [];

  const addresses = hostsWithSavedSettings.map(host => host.address).join(', ');
  return [
    errorDeviation({
      kind: 'balance-held',
      node: null,
      expected: 'tablet balancing as it was before the release changed',
      found: `its old settings are saved on ${addresses}, and nobody has restored them`,
      message: `Nobody has restored the settings of tablet balancing, which a release change has saved on ${addresses}.`,
      hint: 'Deploy: it finishes the upgrade or the revert, then restores tablet balancing.',
    }),
  ];
}

/**
 * Warns if `disks_lost` is still set although all storage has data. The next empty disk may only be unmounted, and
 * would be given up too.
 */
function disksLostSet(host: CompiledHost, after: World): Deviation[] {
  const machine = after.hosts[host.address];
  if (host.disks_lost !== true || machine?.known !== true) return [];

  const lacksData = host.be.some(
    be => !isComputeService(be) && machine.value.be[be.name]?.storage !== 'whole',
  );
  if (lacksData) return [];

  return [
    {
      kind: 'disks-lost-set',
      severity: 'warning',
      node: host.address,
      expected: 'no lost disk',
      found: '`disks_lost: true`, and all its storage folders have data',
      hint: 'Remove that line from cluster.yaml: a disk that is not mounted would count as lost too.',
    },
  ];
}

/**
 * Reports nodes with the id of another cluster. An FE with empty metadata and no helper bootstraps a second cluster,
 * which looks healthy on its own port (seen on a real FE).
 */
function clusterIdDeviations(
  desired: ClusterJson,
  after: World,
  rows: ClusterStatusRows,
): Deviation[] {
  const ids = new Set(rows.frontends.map(row => row.cluster_id));
  const idList = [...ids].join(', ');
  const hint =
    'Stop that node before other nodes join it; its data folders stay, and `plan` shows how it rejoins.';
  const secondCluster = (node: string | null, expected: string, found: string): Deviation =>
    errorDeviation({ kind: 'second-cluster', node, expected, found, hint });

  const foreignData = (
    node: string,
    noun: string,
    idInData: string | null | undefined,
  ): Deviation[] => {
    if (idInData === null || idInData === undefined || ids.has(idInData)) return [];
    return [secondCluster(node, `cluster id ${idList}`, `${noun} of cluster ${idInData}`)];
  };

  const deviations =
    ids.size > 1 ? [secondCluster(null, 'one cluster id', `FEs with ${idList}`)] : [];
  for (const host of desired.hosts) {
    const machine = after.hosts[host.address];
    if (machine?.known !== true) continue;

    const { fe, be } = machine.value;
    if (host.fe !== null)
      deviations.push(
        ...foreignData(nodeKey(host.address, host.fe.name), 'metadata', fe.cluster_id),
      );
    for (const { name } of host.be)
      deviations.push(...foreignData(nodeKey(host.address, name), 'storage', be[name]?.cluster_id));
  }

  return deviations;
}

function wrongVersion(
  { frontends, backends }: ClusterView,
  key: string,
  version: string | null,
  expected: string,
): Deviation[] {
  if (version === null || releaseInVersion(version) === expected) return [];

  const node = [...frontends, ...backends].find(candidate => candidate.key === key);
  if (node !== undefined && observedReleases(node).reported === expected) return [];

  const hint =
    'Deploy again. If the image has a tag or digest of its own, write its version into cluster.yaml.';
  return [
    errorDeviation({
      kind: 'wrong-version',
      node: key,
      expected,
      found: version,
      hint,
    }),
  ];
}

/**
 * Reports containers whose image somebody changed by hand. A deploy misses that, because it compares only the digest in
 * the container's label.
 */
function wrongImages(host: CompiledHost, after: World): Deviation[] {
  const { address } = host;
  const machine = after.hosts[address];
  if (machine?.known !== true) return [];

  return nodeServicesOf(host).flatMap(({ name, digest, image }) => {
    const container = machine.value.containers.find(
      candidate => candidate.service === name && candidate.digest === digest,
    );
    if (container === undefined || container.image === image) return [];

    const node = nodeKey(address, name);
    const advice = way`${byHand('remove-container', `stop and remove that container on ${address}`)} (its data stays), then ${RUN_DEPLOY}: that creates it again.`;
    return [
      errorDeviation({
        kind: 'wrong-image',
        node,
        expected: image,
        found: container.image,
        ...advice,
      }),
    ];
  });
}

type ComparedPort = readonly [name: string, declared: number, reported: number];

function wrongPorts(node: string, hint: string, ports: readonly ComparedPort[]): Deviation[] {
  // StarRocks shows 0 or -1 as a node's ports until its first heartbeat, so ignore these values.
  const wrong = ports.filter(([, declared, reported]) => reported > 0 && reported !== declared);
  if (wrong.length === 0) return [];

  const expected = wrong.map(([name, declared]) => `${name} ${declared}`).join(', ');
  const found = wrong.map(([name, , reported]) => `${name} ${reported}`).join(', ');
  return [errorDeviation({ kind: 'wrong-ports', node, expected, found, hint })];
}

/** Replaces the hint for a host in maintenance, where neither a deploy nor `diagnose` helps. */
const withMaintenanceAdvice = (host: CompiledHost, deviation: Deviation): Deviation =>
  host.maintenance
    ? { ...deviation, ...anyOf('Its host is in maintenance.', adviceForAbsentMachine(host)) }
    : deviation;

function deadNodeDeviation(node: string, host: CompiledHost, errMsg: string): Deviation {
  const found = errMsg === '' ? 'Alive false' : `Alive false, ErrMsg ${errMsg}`;
  const deviation = errorDeviation({
    kind: 'dead',
    node,
    expected: 'Alive true',
    found,
    hint: DIAGNOSE_HINT,
  });
  if (!host.maintenance) return deviation;

  return { ...withMaintenanceAdvice(host, deviation), severity: 'warning', in_maintenance: true };
}

const missingRowDeviation = (
  node: string,
  host: CompiledHost,
  expected: string,
  advice: Advice,
): Deviation =>
  withMaintenanceAdvice(
    host,
    errorDeviation({ kind: 'missing', node, expected, found: 'none', ...advice }),
  );

function frontendDeviations(
  view: ClusterView,
  host: CompiledHost,
  fe: FeService,
  rows: ClusterStatusRows,
): Deviation[] {
  const node = nodeKey(host.address, fe.name);
  const row = rows.frontends.find(candidate => candidate.host === host.address);
  if (row === undefined) {
    if (mayHaveUndeclaredRow(view, node)) return [];

    const advice = way`${RUN_DEPLOY}: it registers the FE and starts it with the others as helpers.`;
    return [missingRowDeviation(node, host, 'a row in SHOW FRONTENDS', advice)];
  }

  const deviations = [
    ...wrongRole(node, fe, row),
    ...wrongPorts(
      node,
      'All FEs share their ports, which never change: put the old ones back into cluster.yaml.',
      [
        ['edit_log_port', fe.ports.edit_log_port, row.edit_log_port],
        ['query_port', fe.ports.query_port, row.query_port],
      ],
    ),
  ];

  // The row of a dead FE shows values from before it died, and its ErrMsg explains nothing (seen on a real FE).
  if (!row.alive) return [...deviations, deadNodeDeviation(node, host, '')];
  return [
    ...deviations,
    ...wrongVersion(view, node, row.version, view.desired.version),
    ...notJoined(node, row),
  ];
}

function wrongRole(node: string, fe: FeService, row: FrontendRow): Deviation[] {
  if (!frontendRoleDiffers({ row, service: fe })) return [];

  const hint = 'Deploy: the FE joins again in its new role, one FE at a time.';
  return [
    errorDeviation({
      kind: 'wrong-role',
      node,
      expected: fe.role.toUpperCase(),
      found: row.role,
      hint,
    }),
  ];
}

function notJoined(node: string, row: FrontendRow): Deviation[] {
  if (row.join) return [];

  const hint =
    'Check that it has the http_port and edit_log_port of the other FEs, and that the FEs can reach each other.';
  return [
    errorDeviation({ kind: 'not-joined', node, expected: 'Join true', found: 'Join false', hint }),
  ];
}

function backendDeviations(
  view: ClusterView,
  host: CompiledHost,
  be: BeService,
  rows: ClusterStatusRows,
): Deviation[] {
  const node = nodeKey(host.address, be.name);
  const place = { host, service: be };
  const row = rows.backends.find(candidate => isBackendAt(candidate, nodeHostAndPort(place)));
  if (row === undefined) {
    if (mayHaveUndeclaredRow(view, node)) return [];

    const advice = way`${RUN_DEPLOY}: it registers the node, which never registers itself over storage that it already has.`;
    const statement = isComputeService(be) ? 'SHOW COMPUTE NODES' : 'SHOW BACKENDS';
    return [
      missingRowDeviation(node, host, `a row ${declaredEndpoint(place)} in ${statement}`, advice),
    ];
  }

  const deviations = [
    ...decommissioned(node, row),
    ...wrongPorts(
      node,
      'Deploy: the node restarts with the ports of cluster.yaml.',
      declaredAndReportedPorts(be, row),
    ),
    ...sqlManagedConfigDeviations(view, node),
  ];

  if (!row.alive) return [...deviations, deadNodeDeviation(node, host, row.err_msg)];
  return [...deviations, ...wrongVersion(view, node, row.version, declaredReleaseOf(view, place))];
}

/** Whether an undeclared row may belong to this node. `undeclaredMemberDeviations` reports that row. */
const mayHaveUndeclaredRow = (view: ClusterView, key: string): boolean =>
  undeclaredMembers(view).some(({ candidateNodes }) =>
    candidateNodes.some(node => node.key === key),
  );

function decommissioned(node: string, row: BackendRow): Deviation[] {
  if (!row.system_decommissioned && !row.cluster_decommissioned) return [];

  const hint =
    'Deploy: that keeps the BE, because cluster.yaml names it. To remove the BE, take it out of cluster.yaml first.';
  const found = `decommissioning, ${row.tablet_num} tablets left`;
  return [errorDeviation({ kind: 'decommissioned', node, expected: 'in service', found, hint })];
}

/**
 * Reports nodes that do not answer a direct request. The Alive column cannot show that: it stays true for about 20 s
 * after a node dies (seen on a real FE).
 */
function silentNodeDeviations(host: CompiledHost, after: World): Deviation[] {
  if (host.maintenance) return [];

  return nodeServicesOf(host).flatMap(({ name }): Deviation[] => {
    const node = nodeKey(host.address, name);
    const answer = after.node_answers[node];
    if (answer === undefined || (answer.known && answer.value)) return [];

    const silence = errorDeviation({
      kind: 'silent',
      node,
      expected: 'an answer from the node itself',
      found: 'none',
      hint: DIAGNOSE_HINT,
    });
    if (answer.error !== undefined)
      return [
        { ...silence, expected: 'an answer without an error', found: `"${answer.error.text}"` },
      ];
    if (answer.known) return [silence];

    const { reason } = answer;
    if (isTimedOutAnswer(answer)) return [{ ...silence, found: reason }];
    return [
      {
        ...silence,
        severity: 'warning',
        found: reason,
        hint: 'Fix the connection to the machine.',
      },
    ];
  });
}

/** Reports registered nodes that cluster.yaml does not name, or names otherwise. */
function undeclaredMemberDeviations(view: ClusterView): Deviation[] {
  const leaving = [...view.leavingFrontends, ...view.leavingBackends].flatMap(node => {
    const { row, key } = node;
    if (row === null) return [];
    if (!isFrontend(node) && node.row?.system_decommissioned === true)
      return [drainDeviation(view, node, node.row)];

    const hint = `Deploy: that takes ${key} out of the cluster, because cluster.yaml no longer names it.`;
    const message = `This ${nodeKindOfMember(row)} is still in the cluster: no deploy has removed it yet.`;
    return [{ ...strangerDeviation(row, hint), message }];
  });

  const undeclared = didForeignStarRocksAnswer(view) ? [] : undeclaredMembers(view);
  return [
    ...leaving,
    // `frontendDeviations` already reports an FE with other ports.
    ...undeclared.filter(({ code }) => code !== 'E_FE_PORT_MOVED').map(mismatchedRowDeviation),
  ];
}

function mismatchedRowDeviation({ row, candidateNodes, hint }: UndeclaredMember): Deviation {
  const [node] = candidateNodes;
  if (node === undefined) return strangerDeviation(row, hint);

  const endpoint = memberEndpoint(row);
  if (candidateNodes.length > 1)
    return errorDeviation({
      kind: 'renamed',
      node: endpoint,
      expected: 'the address of its machine',
      found: 'a name',
      hint,
    });

  const kind = row.host === node.host.address ? 'wrong-ports' : 'renamed';
  return errorDeviation({
    kind,
    node: node.key,
    expected: `the row ${declaredEndpoint(node)}`,
    found: endpoint,
    hint,
  });
}

const strangerDeviation = (row: FrontendRow | BackendRow, hint: string): Deviation =>
  errorDeviation({
    kind: 'stranger',
    node: memberEndpoint(row),
    expected: 'not in cluster.yaml',
    found: `a registered ${nodeKindOfMember(row)}, Alive ${row.alive}`,
    hint,
    message: `This ${nodeKindOfMember(row)} is in the cluster (${row.alive ? 'alive' : 'not alive'}), but not in cluster.yaml.`,
  });
