import { sqlName } from '../../../base/sql-name.ts';
import { propertyList, sqlLiteral } from '../../../remote/starrocks/session/quoting.ts';
import type { SqlRow } from '../../../remote/starrocks/session/rows.ts';
import type { Queryable, SqlChange } from './sql-changes.ts';

/** A rule that assigns queries to a resource group. `db` and `query_type` may have several values. */
export type ResourceGroupClassifier = Readonly<Record<string, readonly string[]>>;

export interface ResourceGroup {
  readonly name: string;
  /** The properties that are set, in the form that CREATE RESOURCE GROUP takes. */
  readonly properties: Readonly<Record<string, string>>;
  readonly classifiers: readonly ResourceGroupClassifier[];
}

/** Reads all resource groups. Only the VERBOSE listing shows the CPU share, which CREATE RESOURCE GROUP requires. */
export async function readResourceGroups(sql: Queryable): Promise<ResourceGroup[]> {
  // A group has one row for each classifier.
  const rows = await sql.query('SHOW VERBOSE RESOURCE GROUPS ALL');
  const names = new Set(rows.map(({ name = '' }) => name));

  return [...names].map(name => {
    const groupRows = rows.filter(row => row['name'] === name);
    const classifiers = groupRows
      .map(({ classifiers: text = '' }) => parseClassifier(text))
      .filter(canMatch);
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
const canMatch = (classifier: ResourceGroupClassifier): boolean =>
  Object.keys(classifier).length > 0 && classifier['db']?.length !== 0;

/** Returns the resource group with its classifiers reduced to the wanted databases. */
export function filterClassifiersByDatabase(
  group: ResourceGroup,
  isWanted: (database: string) => boolean,
): ResourceGroup {
  const classifiers = group.classifiers.map(classifier => {
    const databases = classifier['db'];
    return databases === undefined ? classifier : { ...classifier, db: databases.filter(isWanted) };
  });
  return { ...group, classifiers: classifiers.filter(canMatch) };
}

function classifierText(classifier: ResourceGroupClassifier): string {
  const rules = Object.entries(classifier).map(([key, values]) =>
    key === 'query_type'
      ? `${sqlName(key)} IN (${values.map(value => sqlLiteral(value)).join(', ')})`
      : `${sqlName(key)} = ${sqlLiteral(values.join(','))}`,
  );
  return `(${rules.join(', ')})`;
}

/** Returns the changes that create missing groups and update existing ones. The databases must exist. */
export function resourceGroupChanges(
  wanted: readonly ResourceGroup[],
  present: readonly ResourceGroup[],
): SqlChange[] {
  return wanted.flatMap(group => {
    const existing = present.find(({ name }) => name === group.name);
    // Skip a missing group if only its classifiers are to be restored: it cannot be created without properties.
    if (existing === undefined && Object.keys(group.properties).length === 0) return [];

    const statements =
      existing === undefined ? [createStatement(group)] : alterStatements(group, existing);
    return { what: `the resource group ${group.name}`, statements };
  });
}

function createStatement({ name, properties, classifiers }: ResourceGroup): string {
  const toClause =
    classifiers.length === 0 ? '' : ` TO ${classifiers.map(classifierText).join(', ')}`;
  return `CREATE RESOURCE GROUP IF NOT EXISTS ${sqlName(name)}${toClause} WITH (${propertyList(properties)})`;
}

function alterStatements(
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
