import { quoteCommand } from '#compiler/base/command-text.ts';
import { joinWithAnd } from '#compiler/base/message-text.ts';
import { type Advice, byHand, manualWay, way, worded } from '#compiler/base/way-out.ts';
import {
  type ClusterNode,
  type ClusterView,
  frontendRoleDiffers,
  isAdoptedContainerGoing,
  isSelectedAndReachable,
} from '../../world/cluster-view.ts';
import {
  containerStatePhrase,
  foreignContainerPrefix,
  type HandMadeContainer,
  handMadeContainerOf,
} from '../../world/machines/observed-machine.ts';
import { isAnswering } from '../../world/nodes/node-state.ts';
import {
  dataFoldersOf,
  declaredAndReportedPorts,
  isComputeService,
} from '../../world/nodes/placement.ts';
import { planProblem, type Refusal } from '../../world/refusal.ts';
import type { PlannerDecision } from '../../world/step.ts';
import { refuseIfAnyProblems, runStepsDecisionOrNull } from '../rule.ts';
import { machineStep, nodeStep, observedContainerRef } from '../step-builders.ts';

interface AdoptionCandidate {
  readonly node: ClusterNode;
  readonly handMadeContainer: HandMadeContainer;
}

/** Returns the chosen nodes that have a container which a person has made, and none of ours. */
function adoptionCandidates(view: ClusterView): AdoptionCandidate[] {
  return [...view.frontends, ...view.backends].flatMap((node): AdoptionCandidate[] => {
    const handMadeContainer = handMadeContainerOf(node.machine, node.service.name);
    if (!isSelectedAndReachable(node) || handMadeContainer === null || node.container !== null)
      return [];
    return [{ node, handMadeContainer }];
  });
}

const ADOPT_AGAIN = worded({ run: 'again' }, 'adopt again');

const adoptionProblem = (host: string, message: string, advice: Advice): Refusal => ({
  ...planProblem('E_ADOPT', host, message, advice),
  step: 'adopt',
});

/** Returns each difference between the running container and the one that a deploy would create, as a clause. */
const describeDifferences = (view: ClusterView, candidate: AdoptionCandidate): string[] => [
  ...containerDifferences(candidate),
  ...dataFolderDifferences(candidate),
  ...registrationDifferences(candidate.node),
  ...clusterIdDifferences(view, candidate.node),
  ...candidate.handMadeContainer.conf_differences,
];

function containerDifferences({ node, handMadeContainer }: AdoptionCandidate): string[] {
  const { state, image, network, restart_policy } = handMadeContainer;

  const differences: string[] = [];
  if (state !== 'running') differences.push(`it ${containerStatePhrase(handMadeContainer)}`);
  if (image !== node.service.image)
    differences.push(`its image is ${image} instead of ${node.service.image}`);
  if (network !== 'host') differences.push(`its network is ${network} instead of host`);
  if (!/^(unless-stopped|always)$/.test(restart_policy)) {
    differences.push(
      `its restart policy is ${restart_policy}: run docker update --restart unless-stopped ${handMadeContainer.service}`,
    );
  }
  return differences;
}

/**
 * Describes how the data folders of the running container differ from the declared ones; [] if only their order does.
 */
function dataFolderDifferences({ node, handMadeContainer }: AdoptionCandidate): string[] {
  // A compute node has only a cache.
  if (isComputeService(node.service)) return [];

  const folders = dataFoldersOf(node.service);
  const declaredPaths = folders.map(folder => folder.host);
  const foundPaths: readonly (string | null)[] =
    handMadeContainer.data_folders ??
    folders.map(folder => handMadeContainer.mount_sources_by_target[folder.container] ?? null);

  const lacksDeclaredPath = declaredPaths.some(path => !foundPaths.includes(path));
  const hasUndeclaredPath = foundPaths.some(path => path === null || !declaredPaths.includes(path));
  if (!lacksDeclaredPath && !hasUndeclaredPath) return [];

  const places = foundPaths.map(path => path ?? 'the container itself').join(', ');
  return [`its data is in ${places} instead of ${declaredPaths.join(', ')}`];
}

/** Describes a missing row, and an FE's role or each port of a BE that differs from cluster.yaml. */
function registrationDifferences({ host, service, row }: ClusterNode): string[] {
  if (row === null)
    return [
      `the cluster has no row for ${host.address} with its port: is it registered under a hostname?`,
    ];
  if (service.kind === 'fe')
    return 'role' in row && frontendRoleDiffers({ row, service })
      ? [
          `its role is ${row.role === 'OBSERVER' ? 'observer' : 'follower'} instead of ${service.role}`,
        ]
      : [];
  if (!('be_port' in row)) return [];

  return declaredAndReportedPorts(service, row)
    .filter(([, declared, reported]) => reported !== declared)
    .map(([name, declared, reported]) => `${name} is ${reported} instead of ${declared}`);
}

function clusterIdDifferences(view: ClusterView, { service, machine }: ClusterNode): string[] {
  const frontendRow = view.rows?.frontends[0];
  const nodeData = service.kind === 'fe' ? machine?.fe : machine?.be[service.name];
  const idInData = nodeData?.cluster_id ?? null;

  if (frontendRow === undefined || idInData === null || idInData === frontendRow.cluster_id)
    return [];
  return [
    `its data belongs to cluster id ${idInData}, but this cluster has id ${frontendRow.cluster_id}`,
  ];
}

/** Services on an unreachable machine cannot be compared with cluster.yaml, so they cannot be adopted. */
function unreachableProblems(view: ClusterView): Refusal[] {
  const unreachedNodes = [...view.frontends, ...view.backends].filter(
    node => node.isSelectedForRun && node.machine === null && !node.host.maintenance,
  );
  const addresses = new Set(unreachedNodes.map(node => node.host.address));

  return [...addresses].map(address =>
    adoptionProblem(
      address,
      `${address} did not answer, so its services cannot be compared with cluster.yaml.`,
      way`${byHand('reconnect', 'make the machine reachable')} and ${ADOPT_AGAIN}. Nothing was changed.`,
    ),
  );
}

/**
 * Reports StarRocks that runs outside a container named after its service. Compose would start a second one beside it.
 */
function misnamedContainerProblems(view: ClusterView): Refusal[] {
  const chosenNodes = [...view.frontends, ...view.backends].filter(isSelectedAndReachable);
  const machinesByAddress = new Map(chosenNodes.map(node => [node.host.address, node.machine]));

  return [...machinesByAddress].flatMap(([address, machine]) => {
    const isNamedAfterService = (starrocks: string) =>
      machine?.hand_made_containers.some(({ service }) =>
        starrocks.startsWith(foreignContainerPrefix(service)),
      );
    const misnamed = (machine?.foreign_starrocks ?? []).filter(
      starrocks => !isNamedAfterService(starrocks),
    );

    return misnamed.map(starrocks =>
      adoptionProblem(
        address,
        `StarRocks on ${address} cannot be adopted as it runs now: ${starrocks}.`,
        manualWay(
          `Rename the container to its service (\`docker rename OLD starrocks-fe\`, \`starrocks-be\`, \`starrocks-be-1\` …, \`starrocks-cn\`) and adopt again. If StarRocks runs without a container, ${quoteCommand('look ADDRESS')} lists the steps that bring it over.`,
        ),
      ),
    );
  });
}

function mismatchProblems(view: ClusterView, candidate: AdoptionCandidate): Refusal[] {
  const differences = describeDifferences(view, candidate);
  if (differences.length === 0) return [];

  const { host, service } = candidate.node;
  const message = `${service.name} on ${host.address} differs from cluster.yaml: ${differences.join('; ')}.`;
  const advice = way`${worded({ edit: 'revert' }, 'change cluster.yaml to match the machine')}, run ${quoteCommand('compile')}, and ${ADOPT_AGAIN}. Nothing was changed.`;
  return [adoptionProblem(host.address, message, advice)];
}

/** Refuses to adopt anything while any container differs. Otherwise this tool would manage only half of the cluster. */
export function refuseAdoptingMismatchedContainersRule(view: ClusterView): PlannerDecision | null {
  const unreachable = unreachableProblems(view);
  if (unreachable.length > 0) return { kind: 'blocked', problems: unreachable };

  const misnamed = misnamedContainerProblems(view);
  if (misnamed.length > 0) return { kind: 'blocked', problems: misnamed };

  const candidates = adoptionCandidates(view);
  const [firstCandidate] = candidates;
  if (firstCandidate !== undefined && view.rows === null) {
    const message = 'No FE answers, so the cluster that these containers belong to is unknown.';
    const advice = way`${byHand('other', 'start the cluster the usual way, check that root can log in')}, and ${ADOPT_AGAIN}.`;
    return refuseIfAnyProblems([
      adoptionProblem(firstCandidate.node.host.address, message, advice),
    ]);
  }

  return refuseIfAnyProblems(candidates.flatMap(candidate => mismatchProblems(view, candidate)));
}

/**
 * Takes over containers that a person started, without a restart. The next restart replaces them, keeping their data.
 */
export function adoptContainersRule(view: ClusterView): PlannerDecision | null {
  const steps = adoptionCandidates(view).map(({ node, handMadeContainer }) =>
    nodeStep(node, 'adopt', 'it matches cluster.yaml', [
      {
        kind: 'adopt',
        host: node.host.address,
        service: node.service.name,
        container_id: handMadeContainer.id,
        digest: node.service.digest,
      },
    ]),
  );
  return runStepsDecisionOrNull('adopt the running containers', steps);
}

/**
 * Gives adopted containers files back that they can start with, which needs neither a restart nor a leader. A node that
 * is down no longer has its own files. It gets a new container, or the substitutes if it must keep its definition.
 */
export function restoreOverwrittenFilesRule(view: ClusterView): PlannerDecision | null {
  const chosenNodes = [...view.frontends, ...view.backends].filter(isSelectedAndReachable);
  const restores = chosenNodes.flatMap(node => {
    const { container } = node;
    if (container?.overwritten_files === undefined || isAdoptedContainerGoing(view, node))
      return [];

    // A container that keeps exiting runs for moments, so only an answer shows that it still has its own files.
    const hasOwnFiles = isAnswering(node);
    return container.overwritten_files
      .filter(
        ({ is_shared, substitute }) =>
          is_shared !== true && (hasOwnFiles || substitute !== undefined),
      )
      .map(file => ({ kind: 'restoreFile', ...observedContainerRef(node), file }) as const);
  });

  const restoresByHost = Map.groupBy(restores, ({ host }) => host);
  const steps = [...restoresByHost].map(([host, operations]) => {
    const paths = joinWithAnd([...new Set(operations.map(({ file }) => file.path))]);
    return machineStep(
      host,
      'refresh',
      `adopted containers could not start with ${paths}`,
      operations,
    );
  });
  return runStepsDecisionOrNull('restore the files of adopted containers', steps);
}
