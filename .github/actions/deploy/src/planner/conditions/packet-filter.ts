import { FILTER_OBSTACLES, OPEN_ALL_PORTS_TEXT } from '../world/firewall/filter-advice.ts';
import type { MachineCondition } from './condition.ts';

export const CAN_FILTER_PACKETS: MachineCondition = {
  name: 'can have a packet filter',
  appliesTo: 'nodes',
  checkedBefore: 'start',
  // The nodes that a machine already has must still be able to start. A deploy names that machine at its end.
  refusalCode: ({ machine }) =>
    machine.containers.length + machine.hand_made_containers.length === 0 &&
    machine.last_deploy === null
      ? 'E_FIREWALL'
      : null,
  factCommands: null,
  findFault: ({ host, machine }) => {
    const obstacle = machine.network?.obstacle;
    if (obstacle === undefined) return false;

    // Docker's packages bring iptables.
    const mayComeWithDocker = obstacle === 'no-program' && !machine.docker.known;
    return mayComeWithDocker ? null : `${host.address} ${FILTER_OBSTACLES[obstacle].fault}.`;
  },
  whyItMatters:
    'Without a packet filter, everybody who reaches the machine can use its nodes without a login.',
  fix: ({ machine }) => ({
    todo: `${FILTER_OBSTACLES[machine.network?.obstacle ?? 'no-program'].todo}. Or ${OPEN_ALL_PORTS_TEXT}`,
    command: '',
  }),
};
