import { describe, expect, it } from 'vitest';
import type { RoutineLoad } from '#deploy/features/backup/decide/routine-load.ts';
import {
  describeOffsets,
  routineLoadResult,
} from '#deploy/features/backup/definitions/recreate-load.ts';
import { readRoutineLoads } from '#deploy/features/backup/definitions/routine-loads.ts';
import { createSqlErrorCollector } from '#deploy/features/backup/definitions/sql-changes.ts';
import { recordedLoadRows } from '../../remote/starrocks/recorded-loads.ts';

/** Returns a job of the transcript as a backup saves it. */
async function saved(
  name: string,
  properties = {},
  edit = (text: string) => text,
): Promise<RoutineLoad> {
  const [{ Job = '', 'Create Job': text = '' } = {}] = recordedLoadRows(
    'show-create',
    `SHOW CREATE ROUTINE LOAD ${name}`,
  );
  const row = {
    Name: Job,
    TableName: / on (\w+)/.exec(text)?.[1] ?? '',
    Progress: '{"0":"9","1":"19"}',
    JobProperties: JSON.stringify(properties),
  };
  const query = async (sql: string) => [
    sql.startsWith('SHOW CREATE') ? { Job, text: edit(text) } : row,
  ];
  const [load] = await readRoutineLoads({ query }, 'shop', createSqlErrorCollector([]));
  return load ?? expect.unreachable();
}

const script = (load: RoutineLoad): string =>
  routineLoadResult(load, 'lost').statements?.join('\n') ?? '';
const clausesOf = (load: RoutineLoad) => / ON `\w+` (.*) PROPERTIES/.exec(script(load))?.[1];

describe('the printed statement of a routine load', () => {
  it.each(['shop.load_state', 'tls.odd_partial', 'tls.odd_word', 'tls.odd_time'])(
    'has a placeholder for the distorted clauses of %s',
    async name => {
      expect(clausesOf(await saved(name))).toBe('<your clauses>');
    },
  );

  it('has a placeholder for a separator that StarRocks shows as a Java escape', async () => {
    expect(
      clausesOf(await saved('tls.load_tls', {}, text => text.replace("','", "'\\u00A7'"))),
    ).toBe('<your clauses>');
  });

  it('quotes the columns, and has what SHOW CREATE leaves out', async () => {
    const load = await saved('tls.odd_word', { rowDelimiter: '|' }, text =>
      text.replace(', w=n - id - 1', ''),
    );
    expect(clausesOf(load)).toBe(
      "COLUMNS TERMINATED BY '\\t', ROWS TERMINATED BY '|', COLUMNS (`id`, `n`, `order`)",
    );
  });

  it('says that it pins the partitions, and pins none without offsets', async () => {
    const load = await saved('shop.load_events');
    expect(script(load)).toMatch(
      /^-- .* never reads other partitions.*\n.*'kafka_partitions' = '0,1', .*'kafka_offsets' = '10,20'/,
    );
    expect(script({ ...load, progress: {} })).not.toContain('kafka_partitions');
  });

  it('comes with the same warnings from a backup of 0.7.0, and with what that backup lacks', async () => {
    const { rowDelimiter: _, ...older } = await saved('tls.odd_partial');
    expect(routineLoadResult(older, 'lost')).toMatchSnapshot({ kind: 'left-out' });
  });
});

it.each([
  [{ 0: 'OFFSET_ZERO', 1: '19' }, 'end exactly at the offsets 0,20'],
  [{ 0: '2', 1: '23' }, 'up to 7 messages may load twice'],
  [{ 0: '2', 1: '19', 2: '5' }, 'the messages in between may load twice'],
])('offsets that have moved to %j during the snapshot are told as "%s"', async (after, told) => {
  const bounds = { before: { 0: 'OFFSET_ZERO', 1: '19' }, after };
  expect(describeOffsets({ ...(await saved('shop.load_events')), bounds })).toContain(told);
});

it.each([
  ['4.1.3', {}, true],
  ['4.2.0-1a2b3c4', {}, true],
  ['4.1.2', {}, false],
  ['main-1a2b3c4', {}, false],
  ['4.1.8', { kafka_offsets: '0,0,0' }, false],
  ['4.1.8', { kafka_offsets: '0,0,0', 'property.kafka_partition_discovery': 'TRUE' }, true],
  ['4.0.18', { 'property.kafka_partition_discovery': 'true' }, false],
])(
  'on %s, the successor of a job with %j finds new partitions: %s',
  async (release, more, finds) => {
    const load = await saved('shop.load_events');
    const job = load.job && { ...load.job, kafka: { ...load.job.kafka, ...more } };
    const { statements = [] } = routineLoadResult({ ...load, job }, 'lost', release);
    expect([/discovery. = .true/.test(statements.at(-1) ?? ''), statements.length]).toEqual([
      finds,
      finds ? 1 : 2,
    ]);
  },
);

it('a job that reads Pulsar gets no offsets', async () => {
  const progress = { 'persistent://public/default/orders-partition-0(BacklogNum)': '0' };
  const result = routineLoadResult(
    { ...(await saved('shop.load_events')), progress, job: null },
    'lost',
    '4.1.8',
  );
  expect(result).toMatchObject({
    message: expect.stringMatching(
      /no offsets of it\. Create it again on \w+, with your own statement\.$/,
    ),
  });
});
