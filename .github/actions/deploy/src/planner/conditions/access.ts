import { quoteCommand } from '#compiler/base/command-text.ts';
import { shellQuote } from '#compiler/base/shell-words.ts';
import type { ClusterJson, CompiledHost } from '#compiler/contract/cluster-json.ts';
import type { Problem } from '../../base/error.ts';
import { sudoersLine, userAsYaml } from '../../base/user-name-text.ts';
import type { ObservedMachine } from '../world/machines/observed-machine.ts';
import { hasNoNodes } from '../world/nodes/placement.ts';
import { deployMarkerOfOtherCluster } from '../world/nodes/unmatched-members.ts';
import { reachedMachines, type World } from '../world/world.ts';
import {
  blockingConditionProblems,
  evaluateCondition,
  type MachineCondition,
} from './condition.ts';

/** The machine must not belong to another cluster. If it does, all its other problems are about that cluster. */
export const NOT_IN_OTHER_CLUSTER: MachineCondition = {
  name: 'belongs to no other cluster',
  appliesTo: 'all',
  checkedBefore: 'anything',
  refusalCode: 'E_OTHER_CLUSTER',
  factCommands: null,
  findFault: ({ host, machine, fleet: { desired } }) => {
    const marker = deployMarkerOfOtherCluster(machine, desired);
    if (marker === null) return false;

    const owner = `the cluster ${marker.cluster} (${marker.repository || 'no repository'})`;
    return `${host.address} belongs to ${owner}, not to ${desired.cluster}.`;
  },
  whyItMatters: 'A deploy touches no machine of another cluster.',
  // The advice never touches the other cluster's containers or data, which may still be in use.
  fix: ({ host, machine, fleet: { desired } }) => {
    if (machine.neighbour_cluster !== undefined)
      return {
        todo: 'A machine runs one cluster: name another machine in cluster.yaml',
        command: '',
      };

    const name = deployMarkerOfOtherCluster(machine, desired)?.cluster;
    const otherwise =
      machine.foreign_starrocks.length > 0
        ? `If cluster.yaml only gave the cluster another name, write \`cluster: ${name}\` again`
        : `If the machine has left ${name} for good, delete ${host.deploy_dir}/state/deployed.json there`;
    return { todo: `Correct the address in cluster.yaml. ${otherwise}`, command: '' };
  },
};

/** Reports each declared machine that belongs to another cluster. */
export function otherClusterProblems(desired: ClusterJson, { hosts }: World): Problem[] {
  const machines = reachedMachines(hosts);
  return desired.hosts.flatMap(host => {
    const machine = machines.get(host.address);
    if (machine === undefined) return [];

    const result = evaluateCondition(NOT_IN_OTHER_CLUSTER, {
      host,
      machine,
      fleet: { desired, machines },
    });
    return result === null ? [] : blockingConditionProblems(host.address, [result]);
  });
}

export const HAS_ROOT_RIGHTS: MachineCondition = {
  name: 'root, or sudo without a password',
  appliesTo: 'nodes',
  checkedBefore: 'anything',
  refusalCode: 'E_NOT_ROOT',
  factCommands: { sudo: 'may_sudo' },
  // A user other than root passes too if it has the needed rights, such as the owner of a local sandbox.
  findFault: ({ host, machine }) =>
    sshUserLacksRoot(host, machine) && `${host.ssh.user} is not root on ${host.address}.`,
  whyItMatters:
    'Root owns the files and processes of containers, and the group docker is not enough to see them.',
  fix: ({ host, probeAnswer }) => ({
    todo: `To be root there, ${becomeRootHint(host)}`,
    command: probeAnswer?.machineFacts['sudo'] === 'no' ? sudoersCommand(host) : '',
  }),
};

const sudoersCommand = ({ ssh }: CompiledHost): string =>
  `printf '%s\\n' ${shellQuote(sudoersLine(ssh.user))} | sudo tee /etc/sudoers.d/starrocks-ha`;

export const ACCESS_CONDITIONS: readonly MachineCondition[] = [
  NOT_IN_OTHER_CLUSTER,
  HAS_ROOT_RIGHTS,
  {
    name: 'no other StarRocks',
    appliesTo: 'nodes',
    checkedBefore: 'anything',
    refusalCode: 'E_FOREIGN_STARROCKS',
    factCommands: null,
    findFault: ({ host, machine: { foreign_starrocks } }) =>
      foreign_starrocks.length > 0 &&
      `${host.address} has StarRocks that this tool did not start: ${foreign_starrocks.join(', ')}.`,
    whyItMatters: 'A deploy would start a second one beside it.',
    fix: {
      todo: `If it belongs to this cluster, take it over: ${quoteCommand('adopt')}. Otherwise leave this machine out of cluster.yaml`,
      command: '',
    },
  },
  {
    name: 'nobody else deploys',
    appliesTo: 'all',
    checkedBefore: null,
    refusalCode: null,
    factCommands: null,
    findFault: ({ host, machine: { lock } }) =>
      lock !== null && `${lock.run} holds the lock of ${host.address}.`,
    whyItMatters: 'A deploy waits until it ends.',
    fix: {
      todo: `If that run is gone, free its lock from here: ${quoteCommand('unlock')}`,
      command: '',
    },
  },
];

/**
 * Returns whether the SSH user lacks the rights of root where a deploy needs them: to use Docker, to write the folders,
 * or to see whose ports are open. Every other problem of that machine may come from this one.
 */
export function sshUserLacksRoot(
  host: CompiledHost,
  { is_without_root, docker, disks, listeners }: ObservedMachine,
): boolean {
  if (is_without_root !== true || hasNoNodes(host)) return false;

  const cannotUseDocker = !docker.known && docker.cause === 'forbidden';
  const cannotWriteFolders = disks.some(({ access }) => access === 'forbidden');
  const cannotSeePortOwners = listeners.some(({ owner_process }) => owner_process === '?');
  return cannotUseDocker || cannotWriteFolders || cannotSeePortOwners;
}

export const becomeRootHint = ({ ssh }: CompiledHost): string =>
  `write \`ssh: { user: ${userAsYaml(ssh.user)}, sudo: true }\` into cluster.yaml, or log in as root`;
