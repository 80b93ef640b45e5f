import type { SqlConnection } from '../session/client.ts';
import { SqlRowReader } from '../session/rows.ts';
import { sanitizeNumericId } from './replicas.ts';

const STATEMENT = "SHOW PROC '/colocation_group'";

/** The part of a colocation group that is in one database. A group of one name may have tables in several. */
interface ListedColocationGroup {
  readonly databaseId: string;
  readonly groupId: string;
  readonly name: string;
  /** Tables in the recycle bin stay in their group, and are listed too. */
  readonly tableIds: readonly string[];
  readonly tableNames: readonly string[];
}

export async function listColocationGroups(sql: SqlConnection): Promise<ListedColocationGroup[]> {
  return (await sql.query(STATEMENT)).map(row => {
    const columns = new SqlRowReader(STATEMENT, row);
    const [databaseId = '', groupId = ''] = columns
      .text('GroupId')
      .split('.')
      .map(sanitizeNumericId);
    return {
      databaseId,
      groupId,
      // GroupName begins with the id of the database: `10002_parts`.
      name: columns.text('GroupName').replace(/^\d+_/, ''),
      tableIds: columns.text('TableIds').match(/\d+/g) ?? [],
      tableNames: columns.text('TableNames').split(', '),
    };
  });
}

/** Returns the BackendIds on which the group has its buckets. */
export async function readBackendIdsOfGroup(
  sql: SqlConnection,
  { databaseId, groupId }: Pick<ListedColocationGroup, 'databaseId' | 'groupId'>,
): Promise<string[]> {
  const buckets = await sql.query(`SHOW PROC '/colocation_group/${databaseId}.${groupId}'`);
  return buckets.flatMap(bucket => bucket['BackendIds']?.match(/\d+/g) ?? []);
}
