import { readdirSync, readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { COMPUTED, programStatements } from './program-statements.ts';

const TRANSCRIPTS = 'test/stand-in/transcripts';

const OBJECT_STORAGE = 'no real cluster with `shared_data` and a bucket has run it';
const RECOVERY = "only `recover` sends or advises it, and it is taken from StarRocks' grammar";

/** Statements of the program that no real StarRocks has answered in a transcript, each with the reason. */
const UNRECORDED: Readonly<Record<string, string>> = {
  'ADMIN SET AUTOMATED CLUSTER SNAPSHOT ON STORAGE VOLUME …': OBJECT_STORAGE,
  'ALTER STORAGE VOLUME … COMMENT = …, SET (…)': OBJECT_STORAGE,
  'ALTER PIPE … RETRY ALL': 'no real cluster has had a pipe',
  'ALTER TABLE … AUTO_INCREMENT = …': RECOVERY,
  'SELECT @@system_time_zone': 'a transcript has its answer only beside other columns',
  'SELECT COALESCE(MAX(…), 0) AS highest FROM …': RECOVERY,
  'CREATE STORAGE VOLUME … TYPE = … LOCATIONS = (…) COMMENT … PROPERTIES (…)': OBJECT_STORAGE,
  'SELECT JOB_ID, STATE, ERROR_MESSAGE FROM information_schema.cluster_snapshot_jobs':
    OBJECT_STORAGE,
  "SELECT TABLE_SCHEMA, TABLE_NAME, IFNULL(get_json_string(PROPERTIES, '$.write_quorum'), 'MAJORITY') AS QUORUM FROM information_schema.tables_config":
    'the story `failing-writes` checks its answer on real nodes',
  'SELECT SNAPSHOT_NAME AS found, STORAGE_PATH AS place FROM information_schema.cluster_snapshots':
    OBJECT_STORAGE,
};

/** Texts that begin as a statement does, and are parts of messages, or only recognise a statement. */
const MESSAGES = [
  'SHOW BACKENDS does not show it',
  'SHOW FRONTENDS returned no rows',
  "SHOW PROC '/dbs/…/partitions/…/TabletId'",
  'ADMIN SHOW REPLICA STATUS ',
];

/** Lines of the transcripts; a statement has a line of its own there. */
const recorded = readdirSync(TRANSCRIPTS, { recursive: true, encoding: 'utf8' })
  .filter(file => file.endsWith('.txt'))
  .flatMap(file => readFileSync(`${TRANSCRIPTS}/${file}`, 'utf8').split('\n'))
  .map(line => line.replace(/^> /, ''));

function isRecorded(statement: string): boolean {
  const parts = statement.replace(/;$/, '').split(COMPUTED);
  const pattern = new RegExp(`^${parts.map(RegExp.escape).join('.*')}( |$)`);
  return recorded.some(line => pattern.test(line));
}

it('each SQL statement of the program has a recorded real StarRocks answer: add it to test/contract and record again', () => {
  const statements = programStatements().filter(text => !MESSAGES.includes(text));
  expect(statements).toContain('SHOW FRONTENDS');
  expect(statements.filter(text => !isRecorded(text))).toEqual(Object.keys(UNRECORDED).sort());
});
