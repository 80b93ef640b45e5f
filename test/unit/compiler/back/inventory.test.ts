import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect, it } from 'vitest';
import { parseInventoryOrTopology } from '#compiler/import/import-topology.ts';
import { AnsibleInventory } from '#compiler/import/inventory.ts';
import { ImportedKeyTracker } from '#compiler/import/ledger.ts';
import { ImportError } from '#compiler/import/server.ts';

/** Its `record.sh` writes the answers of `ansible-inventory --list`. */
const FOLDER = join(import.meta.dirname, 'inventories');
const textOf = (name: string): string => readFileSync(join(FOLDER, name), 'utf8');
const recorded = readdirSync(FOLDER)
  .filter(name => /\.(ini|yml)$/.test(name))
  .map(name => ({ name, answer: JSON.parse(textOf(`${name}.json`)) }));

type Listed = Readonly<Record<string, { readonly hosts?: string[]; readonly children?: string[] }>>;

/** The import keeps every value as text. */
function asText(value: unknown): unknown {
  if (Array.isArray(value)) return value.map(asText);
  return value === true ? 'True' : String(value ?? '').trim();
}

function ofAnsible(groups: Listed, hostvars: Readonly<Record<string, object>>) {
  const within = (group: string): string[] => [
    ...(groups[group]?.hosts ?? []),
    ...(groups[group]?.children ?? []).flatMap(within),
  ];
  return Object.fromEntries(
    within('all').map(machine => [
      machine,
      {
        groups: Object.keys(groups)
          .filter(group => group !== 'ungrouped' && within(group).includes(machine))
          .sort(),
        variables: Object.fromEntries(
          Object.entries(hostvars[machine] ?? {}).map(([key, one]) => [key, asText(one)]),
        ),
      },
    ]),
  );
}

function ofImport(name: string) {
  const inventory = parseInventoryOrTopology(
    textOf(name),
    new ImportedKeyTracker(),
    'cluster.yaml',
  );
  if (!(inventory instanceof AnsibleInventory))
    throw new Error(`${name} was taken for a StarGo topology.`);
  return Object.fromEntries(
    [...inventory.machinesByName].map(([address, machine]) => {
      const groups = inventory.groupsOf(machine);
      const variables = [machine, ...groups].flatMap(one => one.variables).toReversed();
      return [
        address,
        {
          groups: groups.flatMap(group => (group.name === 'ungrouped' ? [] : [group.name])).sort(),
          variables: Object.fromEntries(
            variables.map(one => [one.name, one.listItems ?? one.valueText]),
          ),
        },
      ];
    }),
  );
}

it.each(recorded.filter(({ answer }) => answer !== null))(
  'importing the inventory $name gives each machine the same groups and variables as Ansible does',
  ({ name, answer: { _meta, ...groups } }) => {
    expect(ofImport(name)).toEqual(ofAnsible(groups, _meta.hostvars));
  },
);

it.each(recorded.filter(({ answer }) => answer === null))(
  'importing the inventory $name fails, because Ansible refuses it too',
  ({ name }) => {
    expect(() => ofImport(name)).toThrow(ImportError);
  },
);
