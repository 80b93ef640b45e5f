import type { BeService, ClusterJson, CompiledHost, FeService } from '#compiler/contract/cluster-json.ts';
import { quoteCommand } from '#compiler/diagnostics/command-text.ts';
import { anyOf, byHand, command, way } from '#compiler/health/way-out.ts';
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
import { type BackendRow, type ClusterStatusRows, type FrontendRow, isBackendAt } from '../world/nodes/status-rows.ts';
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
import type { Deviation, DeviationKind } from './deviation.ts';
import { drainDeviation } from './drains.ts';
import { healthDeviations } from './health-deviations.ts';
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
  const v = readOnlyView(desired, after);
  const own = withoutOtherClusters(desired, after);
  const { hosts } = own;
  if (!after.cluster.known) {
    const down = hosts.flatMap(host => silent(host, after)).map(stoppedOnPurpose(readOnlyView(desired, after)));
    return [
      ...withoutLeader(readOnlyView(own, after), after.cluster.reason, hosts.length < desired.hosts.length),
      ...lostDataDeviations(own, after),
      ...overwrittenFileDeviations(v),
      ...strandedFrontendDeviations(v),
      ...healthDeviations(readOnlyView(own, after)),
      ...down.filter(
        ({ node, hint }) =>
          hint === START_ADVICE.hint || hint === RESUME_REBOOT_HINT || errorAnswerOf(after, node ?? '') !== null,
      ),
      ...proxyAndMonitoringDeviations(own, after),
    ];
  }
  const rows = after.cluster.value;
  // Such a node cannot answer, and is reported as missing.
  const undeployed = new Set([...v.frontends, ...v.backends].filter(wasNodeNeverDeployed).map(({ key }) => key));
  const found = [
    ...clusterAsWhole(v, rows),
    ...heldBalanceDeviations(desired, after),
    ...blacklistDeviations(v),
    ...identities(own, after, rows),
    ...strandedFrontendDeviations(v),
    ...overwrittenFileDeviations(v),
    ...lostDataDeviations(own, after),
    ...hosts.flatMap(host => [
      ...(host.fe === null ? [] : frontend(v, host, host.fe, rows)),
      ...host.be.flatMap(be => backend(v, host, be, rows)),
      ...silent(host, after).filter(({ node }) => !undeployed.has(node ?? '')),
      ...otherImages(host, after),
      ...disksLostSet(host, after),
    ]),
    ...undeclared(v),
    ...healthDeviations(readOnlyView(own, after)),
    ...manuallyChangedSettingWarnings(v),
    ...(before === null
      ? []
      : unexpectedMemberChanges([...desired.hosts, ...after.leaving_hosts], before, rows, named)),
  ];
  // Report unreadable settings only if there is no error: a failed node can be their cause, and matters more.
  const unread = found.some(({ severity }) => severity === 'error') ? [] : unreadableSettingDeviations(v);
  return [
    ...found.map(stoppedOnPurpose(readOnlyView(desired, after))),
    ...unread,
    ...proxyAndMonitoringDeviations(own, after),
  ];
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
 * @param elsewhere some declared machines belong to another cluster, which may be the reason
 */
function withoutLeader(v: ClusterView, reason: string, elsewhere: boolean): Deviation[] {
  const { frontends, world } = v;
  if (isMajorityLost(v)) return [finding('unknown', null, "the leader's rows", reason, lostMajorityProblem(v).hint)];
  const full = frontends.filter(({ key }) => isAtConnectionLimit(world, key));
  const mayLead = full.some(({ key }) => errorAnswerOf(world, key)?.role !== undefined) || !frontends.some(isDown);
  if (full.length > 0 && mayLead)
    return [finding('unknown', null, "the leader's rows", 'no FE that takes a login', 'Free a connection first.')];
  if (frontends.some(({ key }) => isTimedOutAnswer(world.node_answers[key])))
    return [finding('unknown', null, "the leader's rows", reason, 'Look again in a minute: FEs are slow to answer.')];
  if (frontends.some(node => !wasNodeNeverDeployed(node))) {
    const hint = frontends.some(({ machine }) => machine === null)
      ? 'Make every machine reachable, then start the follower FEs that are down: more than half of them must run.'
      : startFollowers;
    return [finding('unknown', null, "the leader's rows", reason, hint)];
  }
  const [disk] = frontends.flatMap(node => missingDataDiskOf(node) ?? []);
  if (disk !== undefined) return [finding('unknown', null, "the leader's rows", reason, disk.advice.hint)];
  const hint = `Run ${quoteCommand('deploy')}: it bootstraps the cluster.`;
  return elsewhere ? [] : [finding('unknown', null, "the leader's rows", 'no FE was deployed yet', hint)];
}

const START_ADVICE = way`Run ${command('start')}. To keep it down, set \`maintenance: true\` at its host in cluster.yaml.`;

const RESUME_REBOOT_HINT = `A deploy starts it. ${quoteCommand('reboot')} does too, and continues with the remaining machines.`;

/**
 * Adds to a deviation that the node was stopped on purpose, if its container has exited. Docker would have restarted a
 * container that exited on its own.
 */
const stoppedOnPurpose =
  ({ world: { hosts }, frontends, backends }: ClusterView) =>
  (one: Deviation): Deviation => {
    if ((one.kind !== 'dead' && one.kind !== 'silent') || one.node === null || one.severity !== 'error') return one;
    if (findNodeContainer(hosts, one.node)?.state !== 'exited') return one;
    const node = [...frontends, ...backends].find(({ key }) => key === one.node);
    if (node !== undefined && isKeptFromStarting(node)) return { ...one, found: `${one.found}: it cannot start` };
    const machine = hosts[one.node.split('/')[0] ?? ''];
    const { reboot_phase = 'done', lock } = machine?.known === true ? machine.value : { lock: null };
    if (reboot_phase === 'done') return { ...one, found: `${one.found}: it was stopped on purpose`, ...START_ADVICE };
    const ended = lock === null ? ', and ended too early' : '';
    return { ...one, found: `${one.found}: a run stopped it to reboot the machine${ended}`, hint: RESUME_REBOOT_HINT };
  };

/** The advice for a dead or silent node. It does not point to the logs, because the whole machine may be down. */
const DIAGNOSE_HINT = `Run ${quoteCommand('diagnose')}: it names the cause.`;

const startFollowers = 'Start the follower FEs that are down: more than half of them must run before one can lead.';

const finding = (
  kind: DeviationKind,
  node: string | null,
  expected: string,
  found: string,
  hint: string,
  severity: Deviation['severity'] = 'error',
): Deviation => ({ kind, severity, node, expected, found, hint });

function clusterAsWhole(v: ClusterView, rows: ClusterStatusRows): Deviation[] {
  const found: Deviation[] = [];
  if (rows.leader === null) {
    found.push(finding('no-leader', null, 'one FE with Role LEADER', 'no row says LEADER', startFollowers));
  }
  found.push(...sqlManagedConfigDeviations(v, null));
  return found;
}

/** Reports tablet balancing that an interrupted release change has left off. A later run restores it. */
export function heldBalanceDeviations(desired: ClusterJson, after: World): Deviation[] {
  const noted = desired.hosts.filter(
    ({ address }) => findReachedMachine(after.hosts, address)?.fe.state.settings_before_upgrade != null,
  );
  if (noted.length === 0) return [];
  const where = noted.map(host => host.address).join(', ');
  const found = `its old settings are saved on ${where}, and nobody has restored them`;
  const hint = 'Deploy: it finishes the upgrade or the revert, then restores tablet balancing.';
  return [finding('balance-held', null, 'tablet balancing as it was before the release changed', found, hint)];
}

/**
 * Warns if `disks_lost` is still set although all storage has data. The next empty disk may only be unmounted, and
 * would be given up too.
 */
function disksLostSet(host: CompiledHost, after: World): Deviation[] {
  const machine = after.hosts[host.address];
  if (host.disks_lost !== true || machine?.known !== true) return [];
  if (host.be.some(be => !isComputeService(be) && machine.value.be[be.name]?.storage !== 'whole')) return [];
  const hint = 'Remove that line from cluster.yaml: a disk that is not mounted would count as lost too.';
  const found = '`disks_lost: true`, and all its storage folders have data';
  return [finding('disks-lost-set', host.address, 'no lost disk', found, hint, 'warning')];
}

/**
 * Reports nodes with the id of another cluster. An FE with empty metadata and no helper founds a second cluster, which
 * looks healthy on its own port (seen on a real FE).
 */
function identities(desired: ClusterJson, after: World, rows: ClusterStatusRows): Deviation[] {
  const ids = new Set(rows.frontends.map(row => row.cluster_id));
  const id = [...ids].join(', ');
  const hint = 'Stop that node before other nodes join it; its data folders stay, and `plan` shows how it rejoins.';
  const foreign = (node: string, what: string, other: string | null | undefined) =>
    other === null || other === undefined || ids.has(other)
      ? []
      : [finding('second-cluster', node, `cluster id ${id}`, `${what} of cluster ${other}`, hint)];
  const mixed = ids.size > 1 ? [finding('second-cluster', null, 'one cluster id', `FEs with ${id}`, hint)] : [];
  return mixed.concat(
    desired.hosts.flatMap(host => {
      const machine = after.hosts[host.address];
      if (machine?.known !== true) return [];
      const { fe, be } = machine.value;
      return [
        ...(host.fe === null ? [] : foreign(nodeKey(host.address, host.fe.name), 'metadata', fe.cluster_id)),
        ...host.be.flatMap(({ name }) => foreign(nodeKey(host.address, name), 'storage', be[name]?.cluster_id)),
      ];
    }),
  );
}

function wrongVersion({ desired, frontends, backends }: ClusterView, key: string, version: string | null): Deviation[] {
  if (version === null || releaseInVersion(version) === desired.version) return [];
  const node = [...frontends, ...backends].find(one => one.key === key);
  if (node !== undefined && observedReleases(node).reported === desired.version) return [];

  const hint = 'Deploy again. If the image has a tag or digest of its own, write its version into cluster.yaml.';
  return [finding('wrong-version', key, desired.version, version, hint)];
}

/**
 * Reports containers whose image somebody changed by hand. A deploy misses that, because it compares only the digest in
 * the container's label.
 */
function otherImages(host: CompiledHost, after: World): Deviation[] {
  const { address } = host;
  const machine = after.hosts[address];
  if (machine?.known !== true) return [];
  return nodeServicesOf(host).flatMap(({ name, digest, image }) => {
    const container = machine.value.containers.find(one => one.service === name && one.digest === digest);
    if (container === undefined || container.image === image) return [];
    const advice = way`${byHand('remove-container', `stop and remove that container on ${address}`)} (its data stays), then ${RUN_DEPLOY}: that creates it again.`;
    return [{ ...finding('wrong-image', nodeKey(address, name), image, container.image, ''), ...advice }];
  });
}

function wrongPorts(node: string, hint: string, pairs: readonly (readonly [string, number, number])[]): Deviation[] {
  // StarRocks shows 0 or -1 as a node's ports until its first heartbeat, so ignore these values.
  const wrong = pairs.filter(([, expected, found]) => found > 0 && found !== expected);
  if (wrong.length === 0) return [];
  const text = (at: 1 | 2) => wrong.map(pair => `${pair[0]} ${pair[at]}`).join(', ');
  return [finding('wrong-ports', node, text(1), text(2), hint)];
}

/** Replaces the hint for a host in maintenance, where neither a deploy nor `diagnose` helps. */
const unlessInMaintenance =
  (host: CompiledHost) =>
  (one: Deviation): Deviation =>
    host.maintenance ? { ...one, ...anyOf('Its host is in maintenance.', adviceForAbsentMachine(host)) } : one;

function dead(node: string, host: CompiledHost, errMsg: string): Deviation {
  const why = errMsg === '' ? 'Alive false' : `Alive false, ErrMsg ${errMsg}`;
  const found = finding('dead', node, 'Alive true', why, DIAGNOSE_HINT);
  return host.maintenance ? { ...unlessInMaintenance(host)(found), severity: 'warning', in_maintenance: true } : found;
}

function frontend(v: ClusterView, host: CompiledHost, fe: FeService, rows: ClusterStatusRows): Deviation[] {
  const node = nodeKey(host.address, fe.name);
  const row = rows.frontends.find(candidate => candidate.host === host.address);
  if (row === undefined) {
    if (mayHaveUndeclaredRow(v, node)) return [];
    const advice = way`${RUN_DEPLOY}: it registers the FE and starts it with the others as helpers.`;
    return [{ ...finding('missing', node, 'a row in SHOW FRONTENDS', 'none', ''), ...advice }].map(
      unlessInMaintenance(host),
    );
  }
  const found = [
    ...wrongRole(node, fe, row),
    ...wrongPorts(node, 'All FEs share their ports, which never change: put the old ones back into cluster.yaml.', [
      ['edit_log_port', fe.ports.edit_log_port, row.edit_log_port],
      ['query_port', fe.ports.query_port, row.query_port],
    ]),
  ];
  // The row of a dead FE shows values from before it died, and its ErrMsg explains nothing (seen on a real FE).
  if (!row.alive) return [...found, dead(node, host, '')];
  return [...found, ...wrongVersion(v, node, row.version), ...notJoined(node, row)];
}

function wrongRole(node: string, fe: FeService, row: FrontendRow): Deviation[] {
  if (!frontendRoleDiffers({ row, service: fe })) return [];
  const hint = 'Deploy: the FE joins again in its new role, one FE at a time.';
  return [finding('wrong-role', node, fe.role.toUpperCase(), row.role, hint)];
}

function notJoined(node: string, row: FrontendRow): Deviation[] {
  if (row.join) return [];
  const hint =
    'Check that it has the http_port and edit_log_port of the other FEs, and that the FEs can reach each other.';
  return [finding('not-joined', node, 'Join true', 'Join false', hint)];
}

function backend(v: ClusterView, host: CompiledHost, be: BeService, rows: ClusterStatusRows): Deviation[] {
  const node = nodeKey(host.address, be.name);
  const place = { host, service: be };
  const row = rows.backends.find(candidate => isBackendAt(candidate, nodeHostAndPort(place)));
  if (row === undefined) {
    if (mayHaveUndeclaredRow(v, node)) return [];
    const advice = way`${RUN_DEPLOY}: it registers the node, which never registers itself over storage that it already has.`;
    const statement = isComputeService(be) ? 'SHOW COMPUTE NODES' : 'SHOW BACKENDS';
    return [
      { ...finding('missing', node, `a row ${declaredEndpoint(place)} in ${statement}`, 'none', ''), ...advice },
    ].map(unlessInMaintenance(host));
  }
  const found = [
    ...decommissioned(node, row),
    ...wrongPorts(node, 'Deploy: the node restarts with the ports of cluster.yaml.', declaredAndReportedPorts(be, row)),
    ...sqlManagedConfigDeviations(v, node),
  ];
  if (!row.alive) return [...found, dead(node, host, row.err_msg)];
  return [...found, ...wrongVersion(v, node, row.version)];
}

/** Whether an undeclared row may belong to this node. `undeclared` reports that row. */
const mayHaveUndeclaredRow = (v: ClusterView, key: string): boolean =>
  undeclaredMembers(v).some(({ candidateNodes }) => candidateNodes.some(node => node.key === key));

function decommissioned(node: string, row: BackendRow): Deviation[] {
  if (!row.system_decommissioned && !row.cluster_decommissioned) return [];
  const hint =
    'Deploy: that keeps the BE, because cluster.yaml names it. To remove the BE, take it out of cluster.yaml first.';
  const found = `decommissioning, ${row.tablet_num} tablets left`;
  return [finding('decommissioned', node, 'in service', found, hint)];
}

/**
 * Reports nodes that do not answer a direct request. The Alive column cannot show that: it stays true for about 20 s
 * after a node dies (seen on a real FE).
 */
function silent(host: CompiledHost, after: World): Deviation[] {
  if (host.maintenance) return [];
  const services = nodeServicesOf(host);
  return services.flatMap(({ name }) => {
    const node = nodeKey(host.address, name);
    const answer = after.node_answers[node];
    if (answer === undefined || (answer.known && answer.value)) return [];
    const expected = 'an answer from the node itself';
    if (answer.error !== undefined)
      return [finding('silent', node, 'an answer without an error', `"${answer.error.text}"`, DIAGNOSE_HINT)];
    if (answer.known) return [finding('silent', node, expected, 'none', DIAGNOSE_HINT)];
    const { reason } = answer;
    return isTimedOutAnswer(answer)
      ? [finding('silent', node, expected, reason, DIAGNOSE_HINT)]
      : [finding('silent', node, expected, reason, 'Fix the connection to the machine.', 'warning')];
  });
}

/** Registered nodes that cluster.yaml does not name, or names otherwise. */
function undeclared(v: ClusterView): Deviation[] {
  const leaving = [...v.leavingFrontends, ...v.leavingBackends].flatMap(node => {
    const { row, key } = node;
    if (row === null) return [];
    if (!isFrontend(node) && node.row?.system_decommissioned === true) return [drainDeviation(v, node, node.row)];
    const hint = `Deploy: that takes ${key} out of the cluster, because cluster.yaml no longer names it.`;
    const message = `This ${nodeKindOfMember(row)} is still in the cluster: no deploy has removed it yet.`;
    return [{ ...extra(row, hint), message }];
  });
  const others = didForeignStarRocksAnswer(v) ? [] : undeclaredMembers(v);
  return [
    ...leaving,
    // `frontend` already reports an FE with other ports.
    ...others.filter(({ code }) => code !== 'E_FE_PORT_MOVED').map(mismatchedRowDeviation),
  ];
}

function mismatchedRowDeviation({ row, candidateNodes, hint }: UndeclaredMember): Deviation {
  const [node] = candidateNodes;
  if (node === undefined) return extra(row, hint);
  if (candidateNodes.length > 1)
    return finding('renamed', memberEndpoint(row), 'the address of its machine', 'a name', hint);
  const kind = row.host === node.host.address ? 'wrong-ports' : 'renamed';
  return finding(kind, node.key, `the row ${declaredEndpoint(node)}`, memberEndpoint(row), hint);
}

const extra = (row: FrontendRow | BackendRow, hint: string): Deviation => ({
  ...finding(
    'stranger',
    memberEndpoint(row),
    'not in cluster.yaml',
    `a registered ${nodeKindOfMember(row)}, Alive ${row.alive}`,
    hint,
  ),
  message: `This ${nodeKindOfMember(row)} is in the cluster (${row.alive ? 'alive' : 'not alive'}), but not in cluster.yaml.`,
});
