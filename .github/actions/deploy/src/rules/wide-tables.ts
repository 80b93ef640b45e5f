import { abbreviateList, plural } from '#compiler/diagnostics/counted.ts';
import type { Problem } from '../error.ts';
import { type BeNode, type ClusterView, isComputeNode } from '../world/situation.ts';
import type { HighReplicaTable } from '../world/world.ts';

/** The message names at most this many tables. The statements cover all of them. */
const NAMED = 5;

/** Returns why a BE cannot leave: StarRocks refuses that while a table has more replicas than there would be BEs. */
export function tableReplicasProblem(v: ClusterView, node: BeNode): Problem | null {
  const tables = v.rows?.wide_tables ?? [];
  if (tables.length === 0) return null;
  const stay = v.backends.filter(one => !isComputeNode(one)).length;
  const named = tables.map(({ database, table, replicas }) => `${database}.${table} (${replicas})`);
  const [statement, ...more] = tables.flatMap(table => lowerReplicasSql(table, stay));
  const single = more.length === 0 && !statement?.includes('`');
  return {
    code: 'E_TABLE_REPLICAS',
    host: node.host.address,
    step: 'plan',
    message: `${node.service.name} on ${node.host.address} cannot leave: ${plural(stay, 'BE')} would stay, and these tables need more replicas: ${abbreviateList(named, NAMED)}.`,
    hint: `${single ? `Run \`${statement}\`` : 'Run these statements'}, then deploy again; or keep the BE in cluster.yaml.`,
    ...(!single && { detail: [statement ?? '', ...more] }),
  };
}

/** Returns the statements that set the table's replica count, also for its future partitions. */
function lowerReplicasSql({ database, table: name, kind }: HighReplicaTable, replicas: number): readonly string[] {
  const table = [database, name].map(quoted).join('.');
  const set = (property: string): string => `SET ("${property}" = "${replicas}")`;
  switch (kind) {
    case 'whole':
      return [`ALTER TABLE ${table} ${set('replication_num')}`];
    case 'partitioned':
      return [
        `ALTER TABLE ${table} MODIFY PARTITION (*) ${set('replication_num')}`,
        `ALTER TABLE ${table} ${set('default.replication_num')}`,
      ];
    case 'view':
      return [`-- Drop the materialized view ${table}, and create it again with "replication_num" = "${replicas}".`];
  }
}

const quoted = (name: string): string => (/^\w+$/.test(name) ? name : `\`${name.replaceAll('`', '``')}\``);
