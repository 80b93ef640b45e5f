/**
 * A BE that only keeps books: it tells a real FE that it has the replicas that the FE has ordered, and has no rows. So one
 * machine can carry a catalog of 300,000 tablets. The numbers of fields are those of the structs that the comments name, in
 * StarRocks' gensrc/thrift.
 */
import { createServer } from 'node:http';
import { json } from 'node:stream/consumers';
import {
  openStorage,
  readClusterId,
  testDisks,
  writeClusterId,
} from '../../stand-in/be/storage.ts';
import { buildName, readRelease } from '../../stand-in/process/release.ts';
import { Books, type Replica } from './books.ts';
import { queryRefuser } from './queries.ts';
import { type Fields, fieldAt, ThriftClient, thriftServer, type Value } from './thrift.ts';

export type Change = Pick<Partial<Replica>, 'version' | 'fault'>;

/** The body of `POST /books`. The FE learns of a changed replica when it next collects the tablets. */
export type Order =
  | { readonly tablets: readonly number[]; readonly change: Change }
  /** A held clone runs until it is released, as that of a large tablet does. */
  | { readonly clones: 'held' | 'released' };

/** TTaskType */
const TASK = { create: 0, drop: 1, clone: 3, checkConsistency: 10, updateMeta: 21, alter: 22 };
const SHUTDOWN_STATUS = 59;
const [DISK_BYTES, REPLICA_BYTES] = [2 ** 42, 2 ** 20];

/** The entrypoint of a deployed BE exports its env file. */
const setting = (name: string): string => process.env[name] ?? '';
const port = (name: string): number => Number(setting(`${name}_PORT`));
const host = setting('HOST_IP');
const release = readRelease(`${setting('STARROCKS_HOME')}/lib`);
const storage = openStorage(setting('BE_STORAGE_ROOT_PATH'), 'BE');
const disk = storage[0]?.path ?? '';
const diskHash = host.split('.').reduce((hash, byte) => 256 * hash + Number(byte), port('BE'));
const books = new Books(`${disk}/books.jsonl`);
const startSecond = Math.floor(Date.now() / 1000);

/** By this number, the FE knows a report that is older than a replica. */
let reportVersion = startSecond * 100_000;
let leader: ThriftClient | null = null;
let heldClones: Value[] | null = null;
let isExiting = false;

/** TStatus */
const ok: Fields = to => to.i32(1, 0);
/** TBackend */
const backend: Fields = to => to.text(1, host).i32(2, port('BE')).i32(3, port('BE_HTTP'));

/** TTabletInfo */
function tabletInfo({ tablet, schemaHash, partition, version, fault }: Replica): Fields {
  return to => {
    to.i64(1, tablet)
      .i32(2, schemaHash)
      .i64(3, version)
      .i64(4, 0)
      .i64(5, 0)
      .i64(6, REPLICA_BYTES)
      .i32(7, 0);
    to.i64(9, 1).i64(10, diskHash).i64(13, partition).i64(19, version);
    to.bool(12, fault !== 'bad').bool(18, fault === 'error-state');
  };
}

/** From TMasterInfo to THeartbeatResult. */
function heartbeat(master: Value | undefined): Fields {
  const leaderHost = String(fieldAt(master, 1, 1));
  if (leader?.host !== leaderHost) {
    leader = new ThriftClient(leaderHost, Number(fieldAt(master, 1, 2)));
    if (readClusterId(storage) === null)
      writeClusterId(storage, String(fieldAt(master, 2)), buildName(release));
  }
  // The FE knows the ports of this BE only after the reply.
  setTimeout(isExiting ? () => process.exit(0) : reportDisk, 500);
  const status: Fields = isExiting
    ? to => to.i32(1, SHUTDOWN_STATUS).listOfOne(2, 'BE is shutting down')
    : ok;
  const info: Fields = to => {
    to.i32(1, port('BE')).i32(2, port('BE_HTTP')).i32(4, port('BRPC'));
    to.text(5, buildName(release))
      .i32(6, 2)
      .i64(8, startSecond)
      .i64(10, 2 ** 30);
  };
  return to => to.struct(1, status).struct(2, info);
}

/** TReportRequest with a TDisk. */
function reportDisk(): void {
  testDisks(storage);
  const disks = new Map([[disk, books.replicas.size * REPLICA_BYTES]]);
  const fields =
    (used: number): Fields =>
    to =>
      to
        .text(1, disk)
        .i64(2, DISK_BYTES)
        .i64(3, used)
        .bool(4, true)
        .i64(5, DISK_BYTES - used)
        .i64(6, diskHash)
        .i32(7, 0);
  leader?.send('report', [to => to.struct(1, backend).map(5, 'text', disks, fields)]);
}

/** From TAgentTaskRequest to TFinishTaskRequest. Tasks that change nothing in the books just succeed. */
function perform(task: Value): Fields {
  const number = (...path: number[]): number => Number(fieldAt(task, ...path));
  const [type, signature] = [number(2), number(3)];
  if (type === TASK.create)
    books.enter({
      tablet: number(5, 1),
      schemaHash: number(5, 2, 2),
      partition: number(5, 10),
      version: number(5, 3),
    });
  // A clone's task lacks the partition. The FE sends it after the next report.
  if (type === TASK.clone)
    books.enter({
      tablet: number(8, 1),
      schemaHash: number(8, 2),
      partition: 0,
      version: number(8, 5),
    });
  if (type === TASK.drop) books.enter(number(6, 1));
  if (type === TASK.alter) books.amend(number(24, 2), { version: number(24, 5) });
  if (type === TASK.updateMeta)
    for (const meta of itemsOf(fieldAt(task, 26, 1)).filter(one => fieldAt(one, 3) !== undefined))
      books.amend(Number(fieldAt(meta, 1)), { partition: Number(fieldAt(meta, 3)) });
  const replica = books.replicas.get(signature);
  return to => {
    to.struct(1, backend).i32(2, type).i64(3, signature).struct(4, ok).i64(5, reportVersion);
    if (replica !== undefined) to.listOfOne(6, tabletInfo(replica));
    if (type === TASK.checkConsistency)
      to.i64(7, replica?.fault === 'inconsistent' ? 2 : 1).i64(8, number(13, 3));
  };
}

const itemsOf = (list: Value | undefined): readonly Value[] =>
  typeof list === 'object' ? list : [];

function submit(tasks: readonly Value[]): void {
  const isHeld = (task: Value): boolean => heldClones !== null && fieldAt(task, 2) === TASK.clone;
  heldClones?.push(...tasks.filter(isHeld));
  const results = tasks.filter(task => !isHeld(task)).map(perform);
  reportVersion += 1;
  books.save();
  leader?.send('finishTask', results);
}

let errorStates = [...books.replicas.values()].filter(
  ({ fault }) => fault === 'error-state',
).length;

function obey(order: Order): void {
  if ('tablets' in order) {
    for (const tablet of order.tablets) books.amend(tablet, order.change);
    if (order.change.fault === 'error-state') errorStates += order.tablets.length;
    books.save();
    return;
  }
  const waiting = heldClones ?? [];
  heldClones = order.clones === 'held' ? [] : null;
  submit(waiting);
}

// As a deployed BE does, it first tells the leader in a heartbeat.
process.on('SIGTERM', () => {
  isExiting = true;
  setTimeout(() => process.exit(0), 10_000);
});
thriftServer({
  submit_tasks: tasks => {
    submit(itemsOf(tasks));
    return to => to.struct(1, ok);
  },
  get_tablets_info: () => to =>
    to
      .struct(1, ok)
      .i64(2, reportVersion)
      .map(3, 'i64', books.replicas, replica => tablet => tablet.listOfOne(1, tabletInfo(replica))),
  get_tablet_stat: () => to =>
    to.map(
      1,
      'i64',
      books.replicas,
      replica => stat => stat.i64(1, replica.tablet).i64(2, REPLICA_BYTES).i64(3, 0).i64(4, 1),
    ),
}).listen(port('BE'));
queryRefuser().listen(port('BRPC'));
createServer(async (request, response) => {
  if (request.url === '/metrics')
    return void response.end(`starrocks_be_primary_key_table_error_state_total ${errorStates}\n`);
  if (request.url === '/books') obey((await json(request)) as Order);
  else if (request.url !== '/api/health') return void response.writeHead(404).end();
  response.end('{"status": "OK"}');
}).listen(port('BE_HTTP'));
thriftServer({ heartbeat }).listen(port('HEARTBEAT'));
