/** Tells a person how to create a routine load again, so that it goes on where the restored rows end. */
import { plural } from '#compiler/base/message-text.ts';
import { FIRST_RELEASE_BY_FEATURE, isAtLeast } from '#compiler/releases/release-table.ts';
import { sqlName } from '../../../base/sql-name.ts';
import { propertyList, sqlLiteral } from '../../../remote/starrocks/session/quoting.ts';
import { sqlTokens } from '../../../remote/starrocks/session/split-statements.ts';
import type { ItemResult } from '../../../report/item-result.ts';
import type { OffsetBounds } from '../decide/manifest.ts';
import type { RoutineLoad, RoutineLoadJob } from '../decide/routine-load.ts';
import { kafkaWithoutSecrets } from './routine-loads.ts';

/** Whether the clauses stay inside their place in a statement. StarRocks does not quote the names of their columns. */
function areContained(clauses: string): boolean {
  // Only a quote that is never closed can swallow the last dot.
  const tokens = sqlTokens(`${clauses}\n.`).map(({ text }) => text);
  const closesAllQuotes = tokens.at(-1) === '.';
  const hasForeignToken = tokens.some(token =>
    /^(--|\/\*|\$\$|[;#\\]|(PROPERTIES|FROM|SELECT)$)/i.test(token),
  );
  return closesAllQuotes && !hasForeignToken;
}

const SEPARATOR = /'(?:[ -&(-[\]-~]|\\[\\tnr"])+'/.source;
const NAMES = /[\p{L}\p{N}_]+(?:, [\p{L}\p{N}_]+)*/u.source;
const PLAIN_CLAUSES = new RegExp(
  `^(COLUMNS TERMINATED BY ${SEPARATOR})?(?:,\\n)?(?:COLUMNS \\((${NAMES})\\))?$`,
  'u',
);

/**
 * Returns the clauses as they were meant; null if they have more than separators and names of columns.
 *
 * SHOW CREATE drops the parentheses of expressions and the quotes of names: `(n + 1) * 2` becomes `n + 1 * 2`. No
 * statement shows the original text, which only the FE's image has, together with the job's secrets.
 */
function faithfulClauses({ clauses }: RoutineLoadJob, rowDelimiter = '\n'): string | null {
  const match = PLAIN_CLAUSES.exec(clauses);
  const delimiterLiteral = sqlLiteral(rowDelimiter);
  if (match === null || !new RegExp(`^${SEPARATOR}$`).test(delimiterLiteral)) return null;

  const [, separatorClause, columnList] = match;
  const rebuiltClauses: string[] = [];
  if (separatorClause !== undefined) rebuiltClauses.push(separatorClause);
  if (rowDelimiter !== '\n') rebuiltClauses.push(`ROWS TERMINATED BY ${delimiterLiteral}`);
  if (columnList !== undefined) {
    const quotedColumns = columnList.split(', ').map(name => sqlName(name));
    rebuiltClauses.push(`COLUMNS (${quotedColumns.join(', ')})`);
  }
  return rebuiltClauses.join(', ');
}

/** StarRocks refuses a statement that still has it. */
const CLAUSES_PLACEHOLDER = '<your clauses>';

/** Since July 2026, StarRocks escapes `\` and `"` in three properties. A bare `"` marks the text of an older release. */
function unescaped([key, value]: [string, string]): [string, string] {
  const isEscaped =
    /^(jsonpaths|json_root|merge_condition)$/.test(key) && /^([^"\\]|\\["\\])*$/.test(value);
  return [key, isEscaped ? value.replace(/\\(.)/g, '$1') : value];
}

/** Returns the Kafka offset that follows the last loaded one, at which a new job continues (KafkaProgress.java). */
function nextOffset(lastOffset: string): string {
  if (lastOffset === 'OFFSET_ZERO') return '0';
  return /^\d+$/.test(lastOffset) ? String(BigInt(lastOffset) + 1n) : lastOffset;
}

/**
 * CREATE takes offsets only together with a list of partitions. ALTER ROUTINE LOAD takes them without, but it
 * replaces the job's saved statement with the distorted text, which counts from the next start of an FE on.
 */
function startingOffsets({ bounds, progress }: RoutineLoad): Record<string, string> {
  const lastOffsets = Object.entries(bounds?.before ?? progress);
  // Kafka numbers its partitions. A job that reads Pulsar shows their names, each with a backlog instead of an offset.
  const hasNamedPartition = lastOffsets.some(([partition]) => !/^\d+$/.test(partition));
  if (lastOffsets.length === 0 || hasNamedPartition) return {};

  return {
    kafka_partitions: lastOffsets.map(([partition]) => partition).join(','),
    kafka_offsets: lastOffsets.map(([, offset]) => nextOffset(offset)).join(','),
  };
}

/** Returns NaN if a partition has moved from a place that is no number, or is new. */
function messagesBetween({ before, after }: OffsetBounds): number {
  let messages = 0;
  for (const [partition, laterOffset] of Object.entries(after)) {
    const earlierOffset = before[partition];
    if (laterOffset === earlierOffset) continue;

    messages += Math.abs(
      Number(nextOffset(laterOffset)) - Number(nextOffset(earlierOffset ?? 'new')),
    );
  }
  return messages;
}

/** Returns the sentences that give a job's offsets, and say how well they fit the restored rows. */
export function describeOffsets(load: RoutineLoad): string {
  const { kafka_partitions: partitions, kafka_offsets: offsets } = startingOffsets(load);
  if (offsets === undefined) return 'The backup has no offsets of it.';

  const offsetsText = `the offsets ${offsets} (partitions ${partitions})`;
  if (load.bounds === undefined)
    return `The backup began at ${offsetsText}, and its rows are newer, so an unknown number of messages will load twice.`;

  const doubtfulCount = messagesBetween(load.bounds);
  if (doubtfulCount === 0) return `The rows end exactly at ${offsetsText}.`;

  const laterOffsets = Object.values(load.bounds.after).map(nextOffset).join(',');
  const messages = Number.isNaN(doubtfulCount)
    ? 'the messages in between'
    : `up to ${plural(doubtfulCount, 'message')}`;
  return `The rows end between ${offsetsText} and ${laterOffsets}, so ${messages} may load twice.`;
}

const DISCOVERY = 'property.kafka_partition_discovery';

/** A build without a release number, such as `main`, may lack the property. */
const hasDiscovery = (release = ''): boolean =>
  /^\d/.test(release) && isAtLeast(release, FIRST_RELEASE_BY_FEATURE.partitionDiscovery);

/** Whether the new job can find new partitions, and the original did. SHOW CREATE has offsets only for a job with a list. */
function findsNewPartitions({ kafka }: RoutineLoadJob, release: string | undefined): boolean {
  const discovery = kafka[DISCOVERY]?.toLowerCase();
  if (discovery === 'true') return release === undefined || hasDiscovery(release);
  return hasDiscovery(release) && discovery !== 'false' && !('kafka_offsets' in kafka);
}

function createStatement(
  load: RoutineLoad,
  job: RoutineLoadJob,
  clauses: string,
  release: string | undefined,
): string {
  const { database, name, table } = load;
  const properties = Object.fromEntries(Object.entries(job.properties).map(unescaped));

  const source = { ...kafkaWithoutSecrets(job.kafka), ...startingOffsets(load) };
  // SHOW CREATE lists the partitions of every job, and offsets only for one that was created with partitions.
  if (!('kafka_offsets' in source)) delete source['kafka_partitions'];
  if (!hasDiscovery(release)) delete source[DISCOVERY];
  if (findsNewPartitions(job, release) && 'kafka_offsets' in source) source[DISCOVERY] = 'true';

  return `CREATE ROUTINE LOAD ${sqlName(database, name)} ON ${sqlName(table)}${clauses && ` ${clauses}`} PROPERTIES (${propertyList(properties)}) FROM KAFKA (${propertyList(source)});`;
}

const PINNED = 'A job with kafka_partitions never reads other partitions: add any new ones.';
const PINNED_UNLESS_DISCOVERY = `A job with kafka_partitions reads other partitions only with "${DISCOVERY}" = "true".`;

function instructions(
  load: RoutineLoad,
  release: string | undefined,
): { readonly sentences: string[]; readonly statements: string[] } {
  const { job, rowDelimiter } = load;
  const listsPartitions = Object.keys(startingOffsets(load)).length > 0;
  const partitionWarning = hasDiscovery(release) ? PINNED_UNLESS_DISCOVERY : PINNED;
  const warnings = listsPartitions ? [partitionWarning] : [];

  if (job === null || !areContained(job.clauses))
    return {
      sentences: [
        `Create it again${load.table && ` on ${load.table}`}, with your own statement.`,
        ...warnings,
      ],
      statements: [],
    };

  const clauses = faithfulClauses(job, rowDelimiter);
  const statement = createStatement(load, job, clauses ?? CLAUSES_PLACEHOLDER, release);
  const hasMaskedSecrets = /\*{3}/.test(statement);
  const mayLackDelimiter = rowDelimiter === undefined && job.properties['format'] === 'csv';

  const sentences = [
    `Run the printed statement${hasMaskedSecrets ? ', with its secrets in place of the asterisks' : ''}.`,
  ];
  if (clauses === null)
    sentences.push(
      `Take ${CLAUSES_PLACEHOLDER} from your original statement, because StarRocks drops parentheses and quotes from its copy: ${job.clauses.replaceAll(',\n', ', ')}.`,
    );
  if (mayLackDelimiter)
    sentences.push('Add ROWS TERMINATED BY if the job had it: this backup does not know.');

  // A full screen leaves out notes, but never statements.
  const comments = findsNewPartitions(job, release) ? [] : warnings.map(text => `-- ${text}`);
  return { sentences, statements: [...comments, statement] };
}

/**
 * Returns the result of a routine load that a person must create again.
 * @param fate `replaced`: the job still exists, and writes into the table that a swap has put aside
 * @param release that of the cluster which gets the job; without it, only the job's own properties count
 */
export function routineLoadResult(
  load: RoutineLoad,
  fate: 'lost' | 'replaced',
  release?: string,
): ItemResult {
  const { database, name, state } = load;
  const { sentences, statements } = instructions(load, release);
  const trouble =
    fate === 'lost' ? 'did not come back' : 'keeps writing into the old table until you stop it';
  const opening = `The routine load ${database}.${name} ${trouble}${state === 'PAUSED' ? '; it was paused' : ''}.`;
  const stopStatements =
    fate === 'lost' ? [] : [`STOP ROUTINE LOAD FOR ${sqlName(database, name)};`];

  return {
    item: 'definition',
    kind: 'left-out',
    name: `the routine load ${database}.${name}`,
    message: [opening, describeOffsets(load), ...sentences].join(' '),
    statements: [...stopStatements, ...statements],
  };
}
