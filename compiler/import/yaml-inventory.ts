import { type Group, Inventory } from './inventory.ts';
import type { Ledger } from './ledger.ts';
import { isKeys, type Keys, keysOf } from './mapping.ts';

/**
 * Reads an inventory of Ansible in YAML or JSON.
 * @throws Unclear if a pattern names no machines
 */
export function readYamlInventory(root: Keys, ledger: Ledger): Inventory {
  const inventory = new Inventory(ledger);
  const add = (name: string, written: unknown, above: string): Group => {
    const group = inventory.group(name);
    if (!isKeys(written) && written !== '') ledger.enter({ part: 'the file', machine: null }, { [name]: written });
    // The order counts: of two values for one variable, the later wins.
    for (const [key, below] of Object.entries(keysOf(written))) {
      if (key === 'hosts') {
        for (const [pattern, own] of members(below)) {
          inventory.addMachines(group, pattern, isKeys(own) || own === '' ? keysOf(own) : { 'its value': own });
          if (above !== 'all') group.listedBelow.add(above);
        }
      } else if (key === 'children')
        for (const [child, keys] of members(below)) inventory.addChild(group, add(child, keys, name));
      else if (key === 'vars' && (isKeys(below) || below === '')) inventory.addVariables(group, keysOf(below));
      else ledger.enter({ part: `the group ${name}`, machine: null }, { [key]: below });
    }
    return group;
  };
  for (const [name, group] of Object.entries(root)) add(name, group, 'all');
  return inventory;
}

/** Ansible wants a mapping, but people also write one name, or a list. */
const members = (written: unknown): [name: string, keys: unknown][] =>
  [written || []].flat().flatMap(one => (isKeys(one) ? Object.entries(one) : [[String(one), '']]));
