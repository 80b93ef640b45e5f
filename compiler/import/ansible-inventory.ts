import { parseIpAddress } from '../forms/address.ts';
import { SSH_KEY_SYNONYMS } from '../schema/misplaced.ts';
import { groupRoles } from './group-roles.ts';
import { type AnsibleInventory, type InventoryGroup, type InventoryMachine, withAncestorGroups } from './inventory.ts';
import type { ImportLedger } from './ledger.ts';
import {
  feRoleFromWord,
  ImportError,
  type ImportedRole,
  type ImportedServer,
  isFeRole,
  nodeKindOfRole,
} from './server.ts';

/** In an inventory, a variable such as `user` is not the login: a playbook may mean anything by it. */
const PLAYBOOK_VARIABLES: ReadonlySet<string> = new Set(
  Object.values(SSH_KEY_SYNONYMS).flatMap(names => names.filter(name => !name.startsWith('ansible_'))),
);

/**
 * Finds the servers in an inventory of Ansible, by the names of its groups.
 * @throws Unclear if the groups contradict each other, or a machine has no clear address
 */
export function serversOfInventory(inventory: AnsibleInventory): ImportedServer[] {
  const roles = groupRoles([...inventory.groups.values()]);
  const found = [...inventory.machines].map(([name, machine]) => ({
    name,
    servers: serversOn(name, machine, inventory, roles),
  }));
  const imported = new Set(found.filter(({ servers }) => servers.length > 0).map(({ name }) => name));
  for (const group of inventory.groups.values())
    if (!withAncestorGroups([group]).some(one => roles.has(one))) noteGroup(group, imported, inventory.ledger);
  return found.flatMap(({ servers }) => servers);
}

function serversOn(
  name: string,
  machine: InventoryMachine,
  inventory: AnsibleInventory,
  roles: ReadonlyMap<InventoryGroup, ImportedRole>,
): ImportedServer[] {
  const { ledger } = inventory;
  const groups = inventory.groupsOf(machine);
  const origins = new Map<ImportedRole, string>();
  for (const group of groups) {
    const role = roles.get(group);
    if (role !== undefined) origins.set(role, originIn(group, machine));
  }
  if (origins.size === 0) return [];
  // Keep the settings of roles apart: `log_dir` of the FE group does not apply to a BE on the same machine. Only the
  // `ansible_` connection variables apply to both.
  const settingsOf = (role: ImportedRole) =>
    [
      ...machine.variables,
      ...groups.flatMap(group => {
        const kinds = withAncestorGroups([group])
          .flatMap(one => roles.get(one) ?? [])
          .map(nodeKindOfRole);
        const isOwn = kinds.length === 0 || kinds.includes(nodeKindOfRole(role));
        return group.variables.filter(one => isOwn || one.name.startsWith('ansible_'));
      }),
    ].filter(one => !PLAYBOOK_VARIABLES.has(one.name));
  const host = ledger.take(settingsOf('fe'), ['ansible_host', 'ansible_ssh_host'], text => text || undefined) ?? name;
  if (host.includes('{{'))
    throw new ImportError(`The address of ${name} is a template of Ansible. Write the address itself.`);
  const own = [...origins.keys()].some(isFeRole)
    ? ledger.take(settingsOf('fe'), ['role', 'fe_role'], feRoleFromWord)
    : undefined;
  if (own !== undefined && !origins.has(own)) origins.set(own, 'its variable for the role');
  const [fe, other] = (['observer', 'leader', 'follower', 'fe'] as const).filter(role => origins.has(role));
  if (fe === 'observer' && other !== undefined && other !== 'fe')
    throw new ImportError(
      `${name} is an observer and a ${other}, but a machine carries one FE. Remove it from one group.`,
    );
  return [fe ?? 'fe', 'be' as const, 'cn' as const].flatMap(role => {
    const origin = origins.get(role);
    return origin === undefined
      ? []
      : [{ role, address: parseIpAddress(host) ?? host, origin, settings: settingsOf(role) }];
  });
}

/** Returns `group fe`, or `group ssd in be` for a machine that is in a child group. */
function originIn(group: InventoryGroup, { groups }: InventoryMachine): string {
  const child = groups.has(group) ? undefined : [...groups].find(one => withAncestorGroups([one]).includes(group));
  return child === undefined ? `group ${group.name}` : `group ${child.name} in ${group.name}`;
}

/** Reports a group without a role, and those of its machines that no other group imports. */
function noteGroup({ name, machines }: InventoryGroup, imported: ReadonlySet<string>, ledger: ImportLedger): void {
  const lost = [...machines].filter(machine => !imported.has(machine));
  if (lost.length > 0)
    ledger.note(
      `Not imported: ${lost.join(', ')} of the group ${name}. To import a group, make it a child of fe, observer, be or cn.`,
    );
  else if (machines.size > 0 && name !== 'all' && name !== 'ungrouped')
    ledger.enter({ part: 'the groups', machine: null }, { [name]: null });
}
