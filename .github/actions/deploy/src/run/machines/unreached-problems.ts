import { quoteCommand } from '#compiler/base/command-text.ts';
import { type Advice, anyOf, manualWay } from '#compiler/base/way-out.ts';
import type { DeployError, Problem } from '../../base/error.ts';
import type { ClusterView } from '../../planner/world/cluster-view.ts';
import { isMachineSilent } from '../../planner/world/machines/silent-machine.ts';
import { adviceForGoneMachine } from '../../planner/world/recovery/lost-majority.ts';

/**
 * Returns why machines could not be observed, with several unknown host keys as one problem.
 * @param chosen addresses that the run is about; null for all
 */
export function unreachedMachineProblems(
  unreached: ReadonlyMap<string, DeployError>,
  chosen: ReadonlySet<string> | null,
): Problem[] {
  const problems = [...unreached].flatMap(([address, { problem }]) =>
    chosen === null || chosen.has(address) ? [problem] : [],
  );

  const unknownKeys = problems.filter(({ code }) => code === 'E_HOST_KEY_UNKNOWN');
  if (unknownKeys.length < 2) return problems;
  return [
    unknownHostKeysProblem(unknownKeys),
    ...problems.filter(problem => !unknownKeys.includes(problem)),
  ];
}

/** Merges the problems of unknown host keys into one. In a new checkout all are unknown, and one command adds them. */
const unknownHostKeysProblem = (unknownKeys: readonly Problem[]): Problem => ({
  code: 'E_HOST_KEY_UNKNOWN',
  host: null,
  step: 'connect',
  message: `The host keys of ${unknownKeys.map(({ host }) => host).join(', ')} are not in known_hosts.`,
  hint: `Run ${quoteCommand('trust')}: it shows the fingerprint of each machine and saves the keys that you confirm.`,
  detail: unknownKeys.map(({ message }) => message),
});

/** If machines were not reached, these problems only mean that it is unknown whether a cluster exists. */
const CONSEQUENCES: ReadonlySet<Problem['code']> = new Set(['E_FOUNDING_REFUSED', 'E_NO_LEADER']);

/**
 * Removes the problems of a plan that only follow from machines that were not reached, because those are reported
 * already.
 */
export const omitSideEffectsOfUnreachableHosts = <P extends Problem>(
  planned: readonly P[],
  unreached: readonly Problem[],
): readonly P[] =>
  unreached.length === 0 ? planned : planned.filter(({ code }) => !CONSEQUENCES.has(code));

/** Adds the ways out for a silent member. Before the first deploy, a wrong address is the likelier cause. */
export function withAdviceForGoneMachine(
  problem: Problem,
  view: ClusterView,
): Problem & Partial<Advice> {
  const host = view.desired.hosts.find(({ address }) => address === problem.host);
  if (host === undefined || !['E_UNREACHABLE', 'E_SSH_TIMEOUT'].includes(problem.code))
    return problem;

  const isDeployed = [...view.machines.values()].some(({ containers }) => containers.length > 0);
  const mayBeGone = isDeployed && isMachineSilent(view.world.hosts[host.address]);
  const advice = anyOf(
    manualWay(problem.hint, 'reconnect'),
    mayBeGone ? adviceForGoneMachine(view, host) : null,
  );
  return { ...problem, ...advice };
}
