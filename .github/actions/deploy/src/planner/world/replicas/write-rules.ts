import { qualifiedTableName, type TableReplication } from './replica-map.ts';

/** The values of the table property `write_quorum`. */
export const WRITE_QUORUMS = ['MAJORITY', 'ALL', 'ONE'] as const;
export type WriteQuorum = (typeof WRITE_QUORUMS)[number];

/** The properties of tables that decide which writes survive the loss of a BE. An entry that is missing was not seen. */
export interface WriteRules {
  /** By `database.table`. StarRocks shows a user only the tables on which that user has a privilege. */
  readonly quorum_by_table: Readonly<Record<string, WriteQuorum>>;
  /** Set if the query for the quorums has failed, or could not be sent. */
  readonly are_quorums_unread?: true;
  /** The BackendIds of each colocation group, by its name. Each new partition of its tables goes to these BEs. */
  readonly backend_ids_by_group: Readonly<Record<string, readonly string[]>>;
}

export const UNSEEN_WRITE_RULES: WriteRules = { quorum_by_table: {}, backend_ids_by_group: {} };

/** Returns how many of a tablet's replicas must take a write (PartitionInfo.getQuorumNum). */
export const replicasForWrite = (quorum: WriteQuorum, wantedReplicas: number): number =>
  ({ MAJORITY: Math.floor(wantedReplicas / 2) + 1, ALL: wantedReplicas, ONE: 1 })[quorum];

/** A table that StarRocks has not shown counts as having the default. */
export const quorumOfTable = ({ quorum_by_table }: WriteRules, table: string): WriteQuorum =>
  quorum_by_table[table] ?? 'MAJORITY';

export const tablesWithUnseenQuorum = (
  tables: readonly TableReplication[],
  { quorum_by_table }: WriteRules,
): string[] => tables.map(qualifiedTableName).filter(name => !(name in quorum_by_table));

/** Names the tables with several replicas whose writes need all of them: by `write_quorum`, or as a majority of two. */
export const tablesWritingEveryReplica = (
  tables: readonly TableReplication[],
  rules: WriteRules = UNSEEN_WRITE_RULES,
): string[] =>
  tables.flatMap(table => {
    const name = qualifiedTableName(table);
    const replicas = table.fewest_replicas;
    const needed = replicasForWrite(quorumOfTable(rules, name), replicas);
    return replicas > 1 && needed === replicas ? name : [];
  });
