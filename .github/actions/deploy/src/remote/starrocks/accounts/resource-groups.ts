import { GROUP_PROPERTIES } from '#compiler/accounts/declared-accounts.ts';
import { sqlName } from '../../../base/sql-name.ts';
import type {
  ResourceGroup,
  ResourceGroupClassifier,
} from '../../../planner/world/accounts/account-types.ts';
import type { SqlConnection } from '../session/client.ts';
import { propertyList, sqlLiteral } from '../session/quoting.ts';
import type { SqlRow } from '../session/rows.ts';

/** Reads all resource groups. Only the VERBOSE listing shows the CPU share, which CREATE RESOURCE GROUP requires. */
export async function readResourceGroups(
  sql: Pick<SqlConnection, 'query'>,
): Promise<ResourceGroup[]> {
  // A group has one row for each classifier.
  const rows = await sql.query('SHOW VERBOSE RESOURCE GROUPS ALL');
  const names = new Set(rows.map(({ name = '' }) => name));

  return [...names].map(name => {
    const groupRows = rows.filter(row => row['name'] === name);
    const classifiers = groupRows
      .map(({ classifiers: text = '' }) => parseClassifier(text))
      .filter(canMatchQueries);
    return { name, properties: propertiesOf(groupRows[0] ?? {}), classifiers };
  });
}

/**
 * Matches `key=value` for resource group properties that were never set. They are not saved, because StarRocks shows
 * such values but rejects some of them in a statement.
 */
const UNSET =
  /^\w+=(null|0|)$|^spill_mem_limit_threshold=100%$|^type=NORMAL$|^mem_pool=default_mem_pool$/i;

export function propertiesOf({
  name,
  id: _id,
  classifiers: _classifiers,
  ...columns
}: SqlRow): Record<string, string> {
  // Leave out the `cpu_weight` of StarRocks' default group: StarRocks derives it from the machines' cores.
  const isDerived = (key: string): boolean => name === 'default_wg' && key === 'cpu_weight';
  const setColumns = Object.entries(columns).filter(
    ([key, value]) => !UNSET.test(`${key}=${value}`) && !isDerived(key),
  );
  return Object.fromEntries(setColumns.map(([key, value]) => [key, rounded(value)]));
}

/** Rounds away floating-point noise: StarRocks shows 7% as 7.000000000000001%. */
const rounded = (value: string): string =>
  value.replace(/^[\d.]+(?=%$)/, number => String(Number(Number(number).toFixed(6))));

/** Parses a classifier, such as `(id=1, weight=1.0, user=ann, query_type in (INSERT, SELECT), db='a,b')`. */
function parseClassifier(text: string): ResourceGroupClassifier {
  const ruleTexts = text.slice(1, -1).split(/, (?=\w+(?:=| in \())/);

  const rules = ruleTexts.flatMap((rule): [string, string[]][] => {
    const [, key = '', value = ''] = /^(\w+)(?:=| in )(.*)$/s.exec(rule) ?? [];
    if (key === 'id' || key === 'weight') return [];
    if (key === 'query_type') return [[key, value.slice(1, -1).toLowerCase().split(', ')]];
    if (key !== 'db') return [[key, [value]]];

    // Leave out dropped databases, which StarRocks still lists under the name `unknown`.
    const databases = value.slice(1, -1).split(',');
    return [[key, databases.filter(name => name !== 'unknown').toSorted()]];
  });
  return Object.fromEntries(rules);
}

/**
 * Whether a classifier can match any query. The classifiers of StarRocks' built-in groups have no rule and match none.
 */
export const canMatchQueries = (classifier: ResourceGroupClassifier): boolean =>
  Object.keys(classifier).length > 0 && classifier['db']?.length !== 0;

function classifierText(classifier: ResourceGroupClassifier): string {
  const rules = Object.entries(classifier).map(([key, values]) =>
    key === 'query_type'
      ? `${sqlName(key)} IN (${values.map(value => sqlLiteral(value)).join(', ')})`
      : `${sqlName(key)} = ${sqlLiteral(values.join(','))}`,
  );
  return `(${rules.join(', ')})`;
}

export const createGroupStatement = (group: ResourceGroup): string =>
  `CREATE RESOURCE GROUP IF NOT EXISTS ${groupDefinition(group)}`;

function groupDefinition({ name, properties, classifiers }: ResourceGroup): string {
  const toClause =
    classifiers.length === 0 ? '' : ` TO ${classifiers.map(classifierText).join(', ')}`;
  return `${sqlName(name)}${toClause} WITH (${propertyList(properties)})`;
}

/** Returns the statements that give an existing group these properties and classifiers, and take none away. */
export function extendGroupStatements(
  { name, properties, classifiers }: ResourceGroup,
  existing: ResourceGroup,
): string[] {
  const changedProperties = Object.entries(properties).filter(
    ([key, value]) => existing.properties[key] !== value,
  );
  const existingClassifiers = existing.classifiers.map(classifierText);
  const newClassifiers = classifiers
    .map(classifierText)
    .filter(text => !existingClassifiers.includes(text));

  const statements: string[] = [];
  if (changedProperties.length > 0)
    statements.push(
      `ALTER RESOURCE GROUP ${sqlName(name)} WITH (${propertyList(Object.fromEntries(changedProperties))})`,
    );
  if (newClassifiers.length > 0)
    statements.push(`ALTER RESOURCE GROUP ${sqlName(name)} ADD ${newClassifiers.join(', ')}`);
  return statements;
}

/**
 * Returns the statements after which a group has these classifiers and no others, and no other limits of those that
 * cluster.yaml can set. ALTER keeps the group's id, to which other accounts' privileges belong, so it comes first.
 */
export function setGroupStatements(wanted: ResourceGroup, present: ResourceGroup | null): string[] {
  if (present === null) return [createGroupStatement(wanted)];

  const removedKeys = GROUP_PROPERTIES.filter(
    key => key in present.properties && !(key in wanted.properties),
  );
  // No value of this property means "none".
  if (removedKeys.includes('spill_mem_limit_threshold'))
    return [`CREATE RESOURCE GROUP OR REPLACE ${groupDefinition(wanted)}`];

  const properties = {
    ...Object.fromEntries(removedKeys.map(key => [key, '0'])),
    ...wanted.properties,
  };
  const wantedClassifiers = new Set(wanted.classifiers.map(classifierText));
  const losesClassifier = present.classifiers.some(
    classifier => !wantedClassifiers.has(classifierText(classifier)),
  );
  const kept = losesClassifier ? [] : present.classifiers;

  // The properties come first: if StarRocks refuses one, the group still has its queries.
  return [
    ...extendGroupStatements({ ...wanted, properties, classifiers: [] }, present),
    ...(losesClassifier ? [`ALTER RESOURCE GROUP ${sqlName(wanted.name)} DROP ALL`] : []),
    ...extendGroupStatements({ ...wanted, properties: {} }, { ...present, classifiers: kept }),
  ];
}
