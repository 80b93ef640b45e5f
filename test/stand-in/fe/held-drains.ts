/** What keeps replicas on a BE that drains: a prepared transaction of their table, and its colocation group. */

import type { IncomingMessage } from 'node:http';
import { text } from 'node:stream/consumers';
import { now, timeIn } from '../process/clock.ts';
import { scaled } from '../process/pace.ts';
import type { Backend, ClusterState } from './cluster-state.ts';
import type { FeConfig } from './fe-config.ts';
import type { FrontendProcess } from './frontend-process.ts';
import { alterTables, type WrittenTable } from './written-tables.ts';

/** Of the transaction interface. Unlike a real one, it survives every restart before it is prepared too. */
export interface PreparedTransaction {
  readonly id: number;
  readonly label: string;
  readonly database: string;
  readonly table: string;
  /** The first column of each line. A proxy sends an FE no body, so a load through it has none. */
  readonly rows?: readonly number[];
  /** It has begun, and is not prepared yet. */
  readonly is_loading?: true;
  /** In ms. */
  readonly time: number;
}

/** The leader's answer at /api/transaction/…. A real one leaves `begin`, `load` and `prepare` to a BE. */
export async function answerTransaction(
  fe: FrontendProcess,
  verb: string,
  request: IncomingMessage,
): Promise<string> {
  const [label = '', database = '', table = ''] = ['label', 'db', 'table'].map(name =>
    request.headers[name]?.toString(),
  );
  const failed = (Message: string) => JSON.stringify({ Status: 'FAILED', Message });
  const isMeant = (one: PreparedTransaction): boolean =>
    one.label === label && one.database === database;
  const open = fe.replication.state?.prepared?.find(isMeant);
  if (verb !== 'begin' && open === undefined)
    return failed(
      `class com.starrocks.common.StarRocksException: No transaction found with db[${database}] and label[${label}]`,
    );

  const body = verb === 'load' ? await text(request).catch(() => '') : '';
  const lines = body.split('\n').filter(Boolean);
  const rows = [...(open?.rows ?? []), ...lines.map(line => Number.parseInt(line, 10))];
  try {
    await fe.replication.change((state, id) => {
      const others = (state.prepared ?? []).filter(one => !isMeant(one));
      const transaction = { id, label, database, table, rows, time: now() };
      if (verb === 'begin' || open === undefined)
        return { ...state, prepared: [...others, { ...transaction, is_loading: true }] };
      if (verb === 'load') return { ...state, prepared: [...others, { ...open, rows }] };
      if (verb === 'prepare') return { ...state, prepared: [...others, transaction] };

      return (verb === 'commit' ? rows : [])
        .map(row => ({ kind: 'insertRow', database, table: open.table, row }) as const)
        .reduce<ClusterState>(alterTables, { ...state, prepared: others });
    });
  } catch (error) {
    return failed(error instanceof Error ? error.message : String(error));
  }
  return JSON.stringify({ Label: label, Status: 'OK', Message: '' }, null, 2);
}

/** The values of SHOW PROC '/transactions/…/running'. Its age passes at the speed of the stand-in. */
export function transactionRow(
  { id, label, time, is_loading }: PreparedTransaction,
  zone: string,
): (string | number)[] {
  const began = timeIn(zone, now() - (now() - time) / scaled(1));
  const times = [began, is_loading ? 'NULL' : began, 'NULL', 'NULL', 'NULL'];
  return [
    id,
    label,
    'BE: 127.0.0.1',
    is_loading ? 'PREPARE' : 'PREPARED',
    'BACKEND_STREAMING',
    ...times,
    '',
    0,
    '[]',
    600_000,
    86_400_000,
    '',
  ];
}

/** ColocateTableBalancer.isSystemStable */
function movesColocated({ backends }: ClusterState, config: FeConfig): boolean {
  const quietMs = scaled(
    1000 * Number(config.get('tablet_sched_colocate_balance_wait_system_stable_time_s')),
  );
  const isQuiet = backends.every(({ last_start_time }) => now() - (last_start_time ?? 0) > quietMs);
  return isQuiet && !config.isOn('tablet_sched_disable_colocate_balance');
}

/** Returns the tables of clients whose replica cannot leave this BE now. */
export function tablesHeldOn(state: ClusterState, config: FeConfig, be: Backend): WrittenTable[] {
  if (!be.decommissioned) return [];
  return Object.entries(state.databases ?? {}).flatMap(([database, tables]) =>
    Object.entries(tables).flatMap(([name, table]) => {
      const isWritten =
        state.prepared?.some(one => one.database === database && one.table === name) === true;
      const waits = Boolean(table.properties?.['colocate_with']) && !movesColocated(state, config);
      return table.backends.includes(be.id) && (isWritten || waits) ? table : [];
    }),
  );
}
