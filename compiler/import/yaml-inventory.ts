import { AnsibleInventory, type InventoryGroup } from './inventory.ts';
import type { ImportLedger } from './ledger.ts';
import { asPlainMapping, isPlainMapping, type PlainMapping } from './mapping.ts';

/**
 * Reads an inventory of Ansible in YAML or JSON.
 * @throws Unclear if a pattern names no machines
 */
export function readYamlInventory(root: PlainMapping, ledger: ImportLedger): AnsibleInventory {
  const inventory = new AnsibleInventory(ledger);
  const add = (name: string, written: unknown, above: string): InventoryGroup => {
    const group = inventory.group(name);
    if (!isPlainMapping(written) && written !== '')
      ledger.enter({ part: 'the file', machine: null }, { [name]: written });
    // The order counts: of two values for one variable, the later wins.
    for (const [key, below] of Object.entries(asPlainMapping(written))) {
      if (key === 'hosts') {
        for (const [pattern, own] of members(below)) {
          inventory.addMachines(
            group,
            pattern,
            isPlainMapping(own) || own === '' ? asPlainMapping(own) : { 'its value': own },
          );
          if (above !== 'all') group.listedBelow.add(above);
        }
      } else if (key === 'children')
        for (const [child, keys] of members(below)) inventory.addChild(group, add(child, keys, name));
      else if (key === 'vars' && (isPlainMapping(below) || below === ''))
        inventory.addVariables(group, asPlainMapping(below));
      else ledger.enter({ part: `the group ${name}`, machine: null }, { [key]: below });
    }
    return group;
  };
  for (const [name, group] of Object.entries(root)) add(name, group, 'all');
  return inventory;
}

/** Ansible wants a mapping, but people also write one name, or a list. */
const members = (written: unknown): [name: string, keys: unknown][] =>
  [written || []].flat().flatMap(one => (isPlainMapping(one) ? Object.entries(one) : [[String(one), '']]));
