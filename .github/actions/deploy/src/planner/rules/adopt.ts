import { quoteCommand } from '#compiler/diagnostics/command-text.ts';
import { joinWithAnd } from '#compiler/diagnostics/message-text.ts';
import { type Advice, byHand, manualWay, way, worded } from '#compiler/health/way-out.ts';
import { groupBy } from '../../base/group-by.ts';
import {
  type ClusterNode,
  type ClusterView,
  isAdoptedContainerGoing,
  isSelectedAndReachable,
} from '../world/cluster-view.ts';
import { isAnswering } from '../world/node-state.ts';
import {
  containerStatePhrase,
  foreignContainerPrefix,
  type HandMadeContainer,
  handMadeContainerOf,
} from '../world/observed-machine.ts';
import { dataFoldersOf, declaredAndReportedPorts, isComputeService } from '../world/placement.ts';
import { planProblem, type Refusal } from '../world/refusal.ts';
import type { PlannerDecision } from '../world/step.ts';
import { refuseIfAnyProblems, runStepsDecisionOrNull } from './rule.ts';
import { machineStep, nodeStep, observedContainerRef } from './step-builders.ts';

interface AdoptionCandidate {
  readonly node: ClusterNode;
  readonly handMadeContainer: HandMadeContainer;
}

const adoptionCandidates = (v: ClusterView): AdoptionCandidate[] =>
  [...v.frontends, ...v.backends].flatMap((node): AdoptionCandidate[] => {
    const handMadeContainer = handMadeContainerOf(node.machine, node.service.name);
    return !isSelectedAndReachable(node) || handMadeContainer === null || node.container !== null
      ? []
      : [{ node, handMadeContainer }];
  });

const ADOPT_AGAIN = worded({ run: 'again' }, 'adopt again');

const notAdopted = (host: string, message: string, advice: Advice): Refusal => ({
  ...planProblem('E_ADOPT', host, message, advice),
  step: 'adopt',
});

/** Returns each difference between the running container and the one that a deploy would create, as a clause. */
function differences(v: ClusterView, { node, handMadeContainer }: AdoptionCandidate): string[] {
  const { service, row } = node;
  const rows = v.rows?.frontends[0];
  const data = dataFoldersOf(service);
  const id =
    service.kind === 'fe'
      ? (node.machine?.fe.cluster_id ?? null)
      : (node.machine?.be[service.name]?.cluster_id ?? null);
  return [
    ...(handMadeContainer.state === 'running' ? [] : [`it ${containerStatePhrase(handMadeContainer)}`]),
    ...(handMadeContainer.image === service.image
      ? []
      : [`its image is ${handMadeContainer.image} instead of ${service.image}`]),
    ...(handMadeContainer.network === 'host' ? [] : [`its network is ${handMadeContainer.network} instead of host`]),
    ...(/^(unless-stopped|always)$/.test(handMadeContainer.restart_policy)
      ? []
      : [
          `its restart policy is ${handMadeContainer.restart_policy}: run docker update --restart unless-stopped ${handMadeContainer.service}`,
        ]),
    // A compute node has only a cache.
    ...(isComputeService(service)
      ? []
      : otherData(
          data.map(folder => folder.host),
          handMadeContainer.data_folders ??
            data.map(folder => handMadeContainer.mount_sources_by_target[folder.container] ?? null),
        )),
    ...(row === null
      ? [`the cluster has no row for ${node.host.address} with its port: is it registered under a hostname?`]
      : []),
    ...portsOf(node),
    ...(rows !== undefined && id !== null && id !== rows.cluster_id
      ? [`its data belongs to cluster id ${id}, but this cluster has id ${rows.cluster_id}`]
      : []),
    ...handMadeContainer.conf_differences,
  ];
}

/**
 * Describes how the data folders of the running container differ from the declared ones; [] if only their order does.
 */
function otherData(wanted: readonly string[], found: readonly (string | null)[]): string[] {
  const missing = wanted.filter(folder => !found.includes(folder));
  const lost = found.filter(folder => folder === null || !wanted.includes(folder));
  if (missing.length + lost.length === 0) return [];
  const there = found.map(folder => folder ?? 'the container itself').join(', ');
  return [`its data is in ${there} instead of ${wanted.join(', ')}`];
}

/** Describes each port of the BE that differs between SHOW BACKENDS and cluster.yaml. */
function portsOf({ service, row }: ClusterNode): string[] {
  if (row === null || service.kind === 'fe' || !('be_port' in row)) return [];
  return declaredAndReportedPorts(service, row)
    .filter(([, wanted, is]) => is !== wanted)
    .map(([name, wanted, is]) => `${name} is ${is} instead of ${wanted}`);
}

/** Services on an unreachable machine cannot be compared with cluster.yaml, so they cannot be adopted. */
function unreachableProblems(v: ClusterView): Refusal[] {
  const nodes = [...v.frontends, ...v.backends].filter(
    node => node.isSelectedForRun && node.machine === null && !node.host.maintenance,
  );
  return [...new Set(nodes.map(node => node.host.address))].map(host =>
    notAdopted(
      host,
      `${host} did not answer, so its services cannot be compared with cluster.yaml.`,
      way`${byHand('reconnect', 'make the machine reachable')} and ${ADOPT_AGAIN}. Nothing was changed.`,
    ),
  );
}

/**
 * Reports StarRocks that runs outside a container named after its service. Compose would start a second one beside it.
 */
function misnamedContainerProblems(v: ClusterView): Refusal[] {
  const machines = new Map(
    [...v.frontends, ...v.backends].filter(isSelectedAndReachable).map(node => [node.host.address, node.machine]),
  );
  return [...machines].flatMap(([host, machine]) =>
    (machine?.foreign_starrocks ?? [])
      .filter(
        stranger =>
          !machine?.hand_made_containers.some(hand => stranger.startsWith(foreignContainerPrefix(hand.service))),
      )
      .map(stranger =>
        notAdopted(
          host,
          `StarRocks on ${host} cannot be adopted as it runs now: ${stranger}.`,
          manualWay(
            `Rename the container to its service (\`docker rename OLD starrocks-fe\`, \`starrocks-be\`, \`starrocks-be-1\` …, \`starrocks-cn\`) and adopt again. If StarRocks runs without a container, ${quoteCommand('look ADDRESS')} lists the steps that bring it over.`,
          ),
        ),
      ),
  );
}

/** Refuses to adopt anything while any container differs. Otherwise this tool would manage only half of the cluster. */
export function refuseAdoptingMismatchedContainersRule(v: ClusterView): PlannerDecision | null {
  const away = unreachableProblems(v);
  if (away.length > 0) return { kind: 'blocked', problems: away };
  const strange = misnamedContainerProblems(v);
  if (strange.length > 0) return { kind: 'blocked', problems: strange };
  const [first] = adoptionCandidates(v);
  if (first !== undefined && v.rows === null) {
    const message = 'No FE answers, so the cluster that these containers belong to is unknown.';
    const advice = way`${byHand('other', 'start the cluster the usual way, check that root can log in')}, and ${ADOPT_AGAIN}.`;
    return refuseIfAnyProblems([notAdopted(first.node.host.address, message, advice)]);
  }
  const problems = adoptionCandidates(v).flatMap(one => {
    const differ = differences(v, one);
    if (differ.length === 0) return [];
    const { host, service } = one.node;
    return notAdopted(
      host.address,
      `${service.name} on ${host.address} differs from cluster.yaml: ${differ.join('; ')}.`,
      way`${worded({ edit: 'revert' }, 'change cluster.yaml to match the machine')}, run ${quoteCommand('compile')}, and ${ADOPT_AGAIN}. Nothing was changed.`,
    );
  });
  return refuseIfAnyProblems(problems);
}

/**
 * Takes over containers that a person started, without a restart. The next restart replaces them, keeping their data.
 */
export const adoptContainersRule = (v: ClusterView): PlannerDecision | null =>
  runStepsDecisionOrNull(
    'adopt the running containers',
    adoptionCandidates(v).map(({ node, handMadeContainer }) =>
      nodeStep(node, 'adopt', 'it matches cluster.yaml', [
        {
          kind: 'adopt',
          host: node.host.address,
          service: node.service.name,
          container_id: handMadeContainer.id,
          digest: node.service.digest,
        },
      ]),
    ),
  );

/**
 * Gives adopted containers files back that they can start with, which needs neither a restart nor a leader. A node that
 * is down no longer has its own files. It gets a new container, or the substitutes if it must keep its definition.
 */
export function restoreOverwrittenFilesRule(v: ClusterView): PlannerDecision | null {
  const restorable = [...v.frontends, ...v.backends].filter(isSelectedAndReachable).flatMap(node => {
    const { container } = node;
    if (container?.overwritten_files === undefined || isAdoptedContainerGoing(v, node)) return [];
    // A container that keeps exiting runs for moments, so only an answer shows that it still has its own files.
    const hasOwnFiles = isAnswering(node);
    return container.overwritten_files
      .filter(({ is_shared, substitute }) => is_shared !== true && (hasOwnFiles || substitute !== undefined))
      .map(file => ({ kind: 'restoreFile', ...observedContainerRef(node), file }) as const);
  });
  const steps = [...groupBy(restorable, ({ host }) => host)].map(([host, operations]) => {
    const paths = joinWithAnd([...new Set(operations.map(({ file }) => file.path))]);
    return machineStep(host, 'refresh', `adopted containers could not start with ${paths}`, operations);
  });
  return runStepsDecisionOrNull('restore the files of adopted containers', steps);
}
