import type { KnownOrUnknown } from '#compiler/base/known-or-unknown.ts';
import { parseJson } from '#compiler/contract/read-cluster-json.ts';
import {
  qualifiedTableName,
  type TableReplication,
} from '../../../planner/world/replicas/replica-map.ts';
import {
  tablesWithUnseenQuorum,
  UNSEEN_WRITE_RULES,
  WRITE_QUORUMS,
  type WriteRules,
} from '../../../planner/world/replicas/write-rules.ts';
import { withBatchedReads } from '../session/batched-reads.ts';
import type { SqlConnection } from '../session/client.ts';
import { sqlLiteral } from '../session/quoting.ts';
import { SqlRowReader } from '../session/rows.ts';
import { listColocationGroups, readBackendIdsOfGroup } from './colocation-groups.ts';

/** StarRocks leaves the property out if it has its default (OlapTable.getUniqueProperties). */
export const LIST_WRITE_QUORUMS =
  "SELECT TABLE_SCHEMA, TABLE_NAME, IFNULL(get_json_string(PROPERTIES, '$.write_quorum'), 'MAJORITY') AS QUORUM FROM information_schema.tables_config";

type Asker = <T>(work: (sql: SqlConnection) => Promise<T>) => Promise<KnownOrUnknown<T>>;

interface Askers {
  readonly leader: Asker;
  /** Sends a query that a BE runs. It must not send one while a BE hangs. */
  readonly backends: Asker;
}

/** Reads the rules of these tables with one statement, and one more for each colocation group. */
export async function readWriteRules(
  tables: readonly TableReplication[],
  ask: Askers,
): Promise<WriteRules> {
  if (tables.length === 0) return UNSEEN_WRITE_RULES;

  const quorums = await ask.backends(readWriteQuorums);
  const hasGroups = tables.some(({ colocation_group }) => colocation_group !== null);
  const groups = hasGroups ? await ask.leader(readBackendsOfGroups) : null;
  return {
    quorum_by_table: quorums.known ? quorums.value : {},
    ...(!quorums.known && { are_quorums_unread: true }),
    backend_ids_by_group: groups?.known === true ? groups.value : {},
  };
}

async function readWriteQuorums(sql: SqlConnection): Promise<WriteRules['quorum_by_table']> {
  const entries = (await sql.query(LIST_WRITE_QUORUMS)).flatMap(row => {
    const columns = new SqlRowReader(LIST_WRITE_QUORUMS, row);
    const name = qualifiedTableName({
      database: columns.text('TABLE_SCHEMA'),
      table: columns.text('TABLE_NAME'),
    });
    const quorum = WRITE_QUORUMS.find(known => known === columns.text('QUORUM'));
    return quorum === undefined ? [] : [[name, quorum] as const];
  });
  return Object.fromEntries(entries);
}

/** Groovy. It only reads, takes no lock, and prints the tables without the default quorum as one line of JSON. */
const QUORUM_SCRIPT = [
  'def found = [:]',
  'def note = { db, table -> if (table.writeQuorum().name() != "MAJORITY") found[db.fullName + "." + table.name] = table.writeQuorum().name() }',
  'globalState.localMetastore.idToDb.values().each { db -> db.tables.findAll { it.isNativeTableOrMaterializedView() }.each { note(db, it) } }',
  'out.append(new com.google.gson.Gson().toJson(found))',
].join('; ');

/**
 * Adds the quorums that `tables_config` has not shown: it hides the tables on which the user has no privilege, and needs
 * the BEs. A script on the leader needs only OPERATE. If the leader runs no scripts, the rules stay as they are.
 */
export async function withUnseenQuorums(
  rules: WriteRules,
  tables: readonly TableReplication[],
  askLeader: Asker,
): Promise<WriteRules> {
  const unseen = tablesWithUnseenQuorum(tables, rules);
  if (unseen.length === 0) return rules;

  const answer = await askLeader(sql =>
    sql.query(`ADMIN EXECUTE ON FRONTEND ${sqlLiteral(QUORUM_SCRIPT)}`),
  );
  const found = answer.known ? parseJson(answer.value[0]?.['result'] ?? '') : null;
  if (typeof found !== 'object' || found === null) return rules;

  const quorumByName = new Map(Object.entries(found));
  const added = unseen.map(name => {
    const quorum = WRITE_QUORUMS.find(known => known === quorumByName.get(name));
    return [name, quorum ?? 'MAJORITY'] as const;
  });
  return {
    quorum_by_table: { ...rules.quorum_by_table, ...Object.fromEntries(added) },
    backend_ids_by_group: rules.backend_ids_by_group,
  };
}

async function readBackendsOfGroups(
  sql: SqlConnection,
): Promise<WriteRules['backend_ids_by_group']> {
  const batched = withBatchedReads(sql);
  const partsByName = Map.groupBy(await listColocationGroups(sql), ({ name }) => name);

  const entries = [...partsByName].map(async ([name, parts]) => {
    const idsOfParts = await Promise.all(parts.map(part => readBackendIdsOfGroup(batched, part)));
    return [name, [...new Set(idsOfParts.flat())]] as const;
  });
  return Object.fromEntries(await Promise.all(entries));
}
