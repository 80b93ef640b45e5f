import { withObjects } from './accounts.ts';
import {
  asks,
  type CatalogRule,
  changes,
  NAME,
  plain,
  propertiesIn,
  TEXT,
  table,
} from './catalog-rule.ts';
import type { ClusterState } from './cluster-state.ts';
import { type Need, onSystem } from './privileges.ts';
import { databasesOf } from './replicas.ts';
import type { Table } from './rows.ts';
import { analyzing, SqlError } from './sql-error.ts';

export interface ResourceGroup {
  readonly properties: Readonly<Record<string, string>>;
  /** The rules of each, as SHOW has them: `user=bob, query_type in (INSERT)`. */
  readonly classifiers: readonly string[];
}

const BUILT_IN: Readonly<Record<string, ResourceGroup>> = {
  default_mv_wg: {
    properties: { cpu_weight_percent: '1', mem_limit: '80.0%', spill_mem_limit_threshold: '80%' },
    classifiers: [],
  },
  default_wg: { properties: { cpu_weight_percent: '100', mem_limit: '100.0%' }, classifiers: [] },
};

/** The columns between `id` and `classifiers`, with what they show if nobody has set them. */
const UNSET = {
  cpu_weight: '0',
  cpu_weight_percent: 'null',
  exclusive_cpu_cores: '0',
  exclusive_cpu_percent: 'null',
  mem_limit: '',
  max_cpu_cores: 'null',
  big_query_cpu_second_limit: '0',
  big_query_scan_rows_limit: '0',
  big_query_mem_limit: '0',
  concurrency_limit: 'null',
  spill_mem_limit_threshold: '100%',
  type: 'NORMAL',
};
const ONLY_VERBOSE = ['cpu_weight', 'exclusive_cpu_cores', 'max_cpu_cores', 'type', 'mem_pool'];

const groupsOf = ({ groups }: ClusterState): Readonly<Record<string, ResourceGroup>> => ({
  ...BUILT_IN,
  ...groups,
});

/** One row for each classifier. */
function groupRows(state: ClusterState, hidden: readonly string[]): Table {
  const groups = Object.entries(groupsOf(state)).toSorted(([a], [b]) => a.localeCompare(b));
  const rows = groups.flatMap(([name, { properties, classifiers }], at) =>
    (classifiers.length === 0
      ? ['id=0, weight=0.0']
      : classifiers.map(rules => `id=1, weight=1.0, ${rules}`)
    ).map(text =>
      Object.entries({
        name,
        id: String(at + 2),
        ...UNSET,
        ...properties,
        classifiers: `(${text})`,
        mem_pool: 'default_mem_pool',
        warehouses: '',
      }).filter(([column]) => !hidden.includes(column)),
    ),
  );
  return table(
    (rows[0] ?? []).map(([column]) => column).join(' '),
    rows.map(row => row.map(([, value]) => value)),
  );
}

/** More than any test declares, unless it wants a refusal. */
const CORES_OF_BE = 64;

/** ResourceGroupAnalyzer.java */
function checked(properties: Readonly<Record<string, string>>): Record<string, string> {
  const { mem_limit: memory = '', spill_mem_limit_threshold: spill = '' } = properties;
  if (Number(properties['cpu_weight']) > CORES_OF_BE)
    throw analyzing(`cpu_weight should range from 0 to ${CORES_OF_BE}`);
  if (spill === '100%')
    throw analyzing('spill_mem_limit_threshold should range from 0.00(exclude) to 1.00(exclude)');
  if (
    !Object.entries(properties).some(
      ([key, value]) => /^(cpu_weight|exclusive_cpu)/.test(key) && Number(value) > 0,
    )
  ) {
    throw analyzing(
      "Exactly one of 'cpu_weight', 'cpu_weight_percent', 'exclusive_cpu_cores' or 'exclusive_cpu_percent' must be a positive value",
    );
  }
  return { ...properties, mem_limit: `${Number.parseFloat(memory).toFixed(1)}%` };
}

const RULE = new RegExp(`(${NAME})\\s*(?:=\\s*(${TEXT})|IN\\s*\\(([^)]*)\\))`, 'gi');

function classifiersIn(state: ClusterState, list: string | undefined): string[] {
  const shown = ([, key, value, types]: RegExpExecArray): string => {
    if (types !== undefined) return `query_type in (${types.replaceAll("'", '').toUpperCase()})`;
    if (plain(key) !== 'db') return `${plain(key)}=${plain(value)}`;
    const names = plain(value).split(',');
    const unknown = names.find(name => !databasesOf(state).includes(name));
    if (unknown !== undefined) throw analyzing(`Specified database not exists: ${unknown}`);
    return `db='${plain(value)}'`;
  };
  return (list?.split(/(?<=\))\s*,\s*(?=\()/) ?? []).map(one =>
    [...one.matchAll(RULE)].map(shown).join(', '),
  );
}

/** A classifier knows its databases by their ids. */
export const withoutClassified = (state: ClusterState, database: string): ClusterState => ({
  ...state,
  groups: Object.fromEntries(
    Object.entries(state.groups ?? {}).map(([name, group]) => {
      const named = new RegExp(`(?<=db='(?:\\w+,)*)${database}(?=[,'])`);
      return [
        name,
        { ...group, classifiers: group.classifiers.map(rules => rules.replace(named, 'unknown')) },
      ];
    }),
  ),
});

/** Privileges belong to the group's id, so they go with it. */
function withoutGroup(state: ClusterState, name: string): ClusterState {
  const { [name]: _, ...groups } = state.groups ?? {};
  return withObjects({ ...state, groups }, on => (on === `RESOURCE GROUP ${name}` ? null : on));
}

function groupOf(state: ClusterState, name: string): ResourceGroup {
  const group = state.groups?.[name];
  if (group === undefined) throw new SqlError(`RESOURCE_GROUP(${name}) does not exist`);
  return group;
}

const onGroup = (word: string | undefined, privilege: string): Need => ({
  on: `RESOURCE GROUP ${plain(word)}`,
  all: 'ALL RESOURCE GROUPS',
  privileges: [privilege],
});

export const GROUP_RULES: readonly CatalogRule[] = [
  [
    'SHOW( VERBOSE)? RESOURCE GROUPS ALL',
    ([verbose]) =>
      asks(onSystem(), state => groupRows(state, verbose === undefined ? ONLY_VERBOSE : [])),
  ],
  [
    `DROP RESOURCE GROUP (${NAME})`,
    ([word]) =>
      changes(onGroup(word, 'DROP'), state => {
        groupOf(state, plain(word));
        return withoutGroup(state, plain(word));
      }),
  ],
  [
    `ALTER RESOURCE GROUP (${NAME}) DROP ALL`,
    ([word]) =>
      changes(onGroup(word, 'ALTER'), state => ({
        ...state,
        groups: {
          ...state.groups,
          [plain(word)]: { ...groupOf(state, plain(word)), classifiers: [] },
        },
      })),
  ],
  [
    `(CREATE|ALTER) RESOURCE GROUP (?:IF NOT EXISTS |(OR REPLACE) )?(${NAME})(?: (?:TO|ADD) (.+?))?(?: WITH ?(\\(.+))?`,
    ([verb, replaces, word, classifiers, properties]) =>
      changes(onSystem('CREATE RESOURCE GROUP'), found => {
        const state = replaces === undefined ? found : withoutGroup(found, plain(word));
        const before = groupsOf(state)[plain(word)];
        if (verb === 'CREATE' && before !== undefined) return state;
        const group = {
          properties: checked({ ...before?.properties, ...propertiesIn(properties) }),
          classifiers: [...(before?.classifiers ?? []), ...classifiersIn(state, classifiers)],
        };
        return { ...state, groups: { ...state.groups, [plain(word)]: group } };
      }),
  ],
];
