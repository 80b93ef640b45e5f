import { expect, it } from 'vitest';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { fixableProblems } from '#deploy/cli/prepare-machines.ts';
import { evaluateAllMachineConditions } from '#deploy/diagnose/machine-checks.ts';
import { MACHINE_CONDITIONS } from '#deploy/planner/conditions/all-conditions.ts';
import { SELF_RESOLVED_IPS_PROBE_NAME } from '#deploy/planner/conditions/host-names.ts';
import { examined, wellMachine } from '../planner/conditions/examined.ts';
import { cluster } from '../planner/plan/worlds.ts';

const one = cluster([{}]);

it.each<[string, ClusterJson]>([
  ['with nodes', one],
  ['without nodes', { ...one, hosts: one.hosts.map(host => ({ ...host, fe: null, be: [] })) }],
  ['with a name', { ...one, hosts: one.hosts.map(host => ({ ...host, address: 'db-1' })) }],
])('`doctor --fix` changes nothing on a machine %s that lacks its address', (_, desired) => {
  const offersFix = (own_addresses: string): boolean => {
    const facts = {
      own_addresses,
      known_names: 'db-1=10.0.0.1=db-1',
      docker_restarts_at_boot: 'disabled',
    };
    const input = examined(facts, wellMachine(), desired);
    const machines = [{ ...input, conditionResults: evaluateAllMachineConditions(input) }];
    return fixableProblems({ machines, errorsByAddress: new Map() }).length > 0;
  };
  expect(['10.0.0.9', '10.0.0.1', '?'].map(offersFix)).toEqual([false, true, true]);
});

it('the addresses that `doctor` collects from all machines overwrite no fact of a machine', () => {
  const facts = MACHINE_CONDITIONS.flatMap(({ factCommands }) => Object.keys(factCommands ?? {}));
  expect(facts).not.toContain(SELF_RESOLVED_IPS_PROBE_NAME);
});
