import { randomBytes } from 'node:crypto';
import { readFileSync } from 'node:fs';
import { createServer, type Socket } from 'node:net';
import { createSecureContext, TLSSocket } from 'node:tls';
import { hostPort } from '#compiler/contract/address.ts';
import { now, ownZone } from '../process/clock.ts';
import { listen } from '../wire/json-lines.ts';
import {
  CLIENT_SSL,
  Fields,
  isTokenOf,
  lengthEncoded,
  lengthEncodedNumber,
  type PacketStream,
  packetStream,
} from '../wire/mysql-packets.ts';
import { audit } from './audit.ts';
import type { FrontendProcess } from './frontend-process.ts';
import { isExiting } from './graceful-exit.ts';
import { connections } from './kill.ts';
import { execute, parse, type Result, type Session, serverVersion } from './session.ts';
import { statementsOf } from './several-statements.ts';
import { cancelStatement, reachThread } from './silence.ts';
import { SqlError } from './sql-error.ts';

// LONG_FLAG, CONNECT_WITH_DB, PROTOCOL_41, SECURE_CONNECTION, PLUGIN_AUTH, CONNECT_ATTRS, PLUGIN_AUTH_LENENC_CLIENT_DATA
const capabilities = 0x4 | 0x8 | 0x200 | 0x8000 | 0x80000 | 0x100000 | 0x200000;
const pluginAuthLenenc = 0x200000;
const connectWithDb = 0x8;
const plugin = 'mysql_native_password';
const MORE_RESULTS_EXIST = 0x8;
const okWith = (status: number): Buffer => Buffer.from([0, 0, 0, status, 0, 0, 0]);
const ok = okWith(0);
const endOfRows = (status: number): Buffer => Buffer.from([0xfe, 0, 0, status, 0]);

/** Clients that are connected, with the time of the last answer, in ms. One that has asked nothing yet is new. */
type Clients = Map<Socket, 'new' | 'busy' | number>;

/** Drivers send these statements first. During a graceful exit, every other statement ends the session (SqlUtils.isPreQuerySQL). */
const BEFORE_QUERIES = /^\s*(SET (?!PASSWORD\b|@\s*\w)|SELECT (@@|CONNECTION_ID\())/i;

/** StarRocksFE.waitForDraining: unused connections end after so many ms. */
const IDLE_MS = 1000;

/**
 * Serves query_port: the MySQL text protocol as StarRocks speaks it (MysqlHandshakePacket.java).
 *
 * @returns a function that closes the unused connections and returns the number of the others
 */
export async function serveSql(fe: FrontendProcess): Promise<() => number> {
  let last = 0;
  const clients: Clients = new Map();
  for (const address of fe.addresses) {
    const server = createServer(socket => {
      clients.set(socket, 'new');
      const id = ++last;
      socket.once('close', () => {
        if (clients.get(socket) === 'busy') cancelStatement(fe, id);
        clients.delete(socket);
      });
      void serve(fe, socket, id, clients).catch(() => socket.destroy());
    });
    await listen(server, fe.config.port('query_port'), address);
  }
  return () => {
    for (const [socket, state] of clients) {
      if (typeof state !== 'number' || Date.now() - state <= IDLE_MS) continue;
      clients.delete(socket);
      socket.destroy();
    }
    return clients.size;
  };
}

async function serve(
  fe: FrontendProcess,
  socket: Socket,
  id: number,
  clients: Clients,
): Promise<void> {
  socket.setNoDelay(true);
  const stream = packetStream(socket);
  await reachThread(id);
  const user = await logIn(fe, stream, id, socket.localAddress ?? '');
  if (user === null) return stream.end();
  const client = `${socket.remoteAddress}:${socket.remotePort}`;
  connections.set(id, { user, client });
  socket.once('close', () => connections.delete(id));
  const variables = { ...fe.replication.state?.variables };
  const session: Session = { fe, user, client, connection: id, time_zone: ownZone, variables };
  for (;;) {
    stream.restart();
    const packet = await stream.receive();
    if (packet === null || packet[0] === 0x01) return stream.end();
    clients.set(socket, 'busy');
    await command(session, stream, packet);
    clients.set(socket, Date.now());
    const isStatement = packet[0] === 0x03;
    if (isExiting() && isStatement && !BEFORE_QUERIES.test(packet.subarray(1).toString('latin1')))
      return stream.end();
  }
}

async function logIn(
  fe: FrontendProcess,
  stream: PacketStream,
  id: number,
  asked: string,
): Promise<string | null> {
  // Clients read the scramble as text that ends at a zero byte, so it must not contain one.
  const scramble = Buffer.from(randomBytes(20).map(byte => (byte % 126) + 1));
  const keystore = keystoreOf(fe);
  const offered = capabilities | (keystore === null ? 0 : CLIENT_SSL);
  stream.send(handshake(serverVersion(fe.release), offered, id, scramble));
  let response = await stream.receive();
  const isSecure =
    keystore !== null && response?.length === 32 && (response.readUInt32LE(0) & CLIENT_SSL) !== 0;
  if (isSecure) {
    const secureContext = createSecureContext(keystore);
    stream.upgrade(plain => new TLSSocket(plain, { isServer: true, secureContext }));
    response = await stream.receive();
  }
  if (response === null) return null;
  // With this setting, only clients on the same machine that connect to localhost may use plain text
  // (MysqlProto.negotiate).
  if (!isSecure && fe.config.isOn('ssl_force_secure_transport') && asked !== '127.0.0.1') {
    stream.send(
      errorPacket(new SqlError('Connections using insecure transport are prohibited', 5205)),
    );
    return null;
  }
  const { user, token: first, isNative } = readResponse(response);
  let token = first;
  if (!isNative) {
    stream.send(
      Buffer.concat([Buffer.from([0xfe]), Buffer.from(`${plugin}\0`), scramble, Buffer.from([0])]),
    );
    token = (await stream.receive()) ?? Buffer.alloc(0);
  }
  // The limit comes before the password, and holds for root too (ConnectScheduler.registerConnection).
  const limit = Number(fe.config.get('qe_max_connection'));
  if (connections.size >= limit) {
    const node = hostPort(fe.me.host, fe.config.port('edit_log_port'));
    const text = `Reach cluster-wide connection limit, qe_max_connection=${limit}, connectionMap.size=${connections.size}, node=${node}`;
    stream.send(errorPacket(new SqlError(text)));
    return null;
  }
  const known = fe.replication.state?.users[user];
  if (
    known !== undefined &&
    (isTokenOf(known.password_hash, token, scramble) || !fe.config.isOn('enable_auth_check'))
  ) {
    connections.set(id, { user, client: '' });
    stream.send(ok);
    return user;
  }
  const using = token.length > 0 ? 'YES' : 'NO';
  stream.send(
    errorPacket(
      new SqlError(`Access denied for user '${user}' (using password: ${using})`, 1045, '28000'),
    ),
  );
  return null;
}

/** An FE offers TLS if it has a keystore. */
function keystoreOf({
  config,
}: FrontendProcess): { readonly pfx: Buffer; readonly passphrase: string } | null {
  const file = config.get('ssl_keystore_location');
  if (file === '') return null;
  const path = file.replace(/^\/opt\/starrocks/, process.env['STARROCKS_ROOT'] ?? '/opt/starrocks');
  return { pfx: readFileSync(path), passphrase: config.get('ssl_keystore_password') };
}

function handshake(version: string, offered: number, id: number, scramble: Buffer): Buffer {
  const fixed = Buffer.alloc(8);
  fixed.writeUInt16LE(offered & 0xffff, 0);
  fixed.writeUInt8(33, 2);
  fixed.writeUInt16LE(offered >>> 16, 5);
  fixed.writeUInt8(scramble.length + 1, 7);
  const thread = Buffer.alloc(4);
  thread.writeUInt32LE(id);
  return Buffer.concat([
    Buffer.from([10]),
    Buffer.from(`${version}\0`),
    thread,
    scramble.subarray(0, 8),
    Buffer.from([0]),
    fixed,
    Buffer.alloc(10),
    scramble.subarray(8),
    Buffer.from([0]),
    Buffer.from(`${plugin}\0`),
  ]);
}

function readResponse(packet: Buffer): {
  readonly user: string;
  readonly token: Buffer;
  readonly isNative: boolean;
} {
  const fields = new Fields(packet);
  const flags = fields.number(4);
  fields.take(4 + 1 + 23);
  const user = fields.zeroTerminated();
  const token = fields.take(
    flags & pluginAuthLenenc ? fields.lengthEncodedNumber() : fields.number(1),
  );
  if (flags & connectWithDb) fields.zeroTerminated();
  const asked = fields.left > 0 ? fields.zeroTerminated() : plugin;
  return { user, token, isNative: asked === plugin || asked === '' };
}

async function command(session: Session, stream: PacketStream, packet: Buffer): Promise<void> {
  switch (packet[0]) {
    case 0x03:
      return query(session, stream, packet.subarray(1).toString('utf8'));
    case 0x02: // init db
    case 0x0e: // ping
    case 0x1f: // reset connection
      return stream.send(ok);
    case 0x16:
      return stream.send(
        errorPacket(
          new SqlError(
            'This command is not supported in the prepared statement protocol yet',
            1295,
          ),
        ),
      );
    default:
      return stream.send(errorPacket(new SqlError(`Unsupported command(${packet[0]})`)));
  }
}

async function query(session: Session, stream: PacketStream, sql: string): Promise<void> {
  const { fe, user, client } = session;
  const begun = now();
  try {
    const statements = statementsOf(sql);
    // A syntax error in one statement keeps all from running.
    for (const statement of statements.slice(1)) parse(statement, fe.release);
    for (const [at, statement] of statements.entries()) {
      const result = await execute(session, statement);
      const isLast = at === statements.length - 1;
      if (isLast) audit(fe, sql, { user, client, begun, error: null });
      const status = isLast ? 0 : MORE_RESULTS_EXIST;
      if (result === null) stream.send(okWith(status));
      else sendRows(stream, result, status);
    }
  } catch (error) {
    const sent =
      error instanceof SqlError ? error : new SqlError(`Unexpected exception: ${String(error)}`);
    if (sent.message.startsWith('Getting syntax error')) fe.log('WARN', sent.message);
    audit(fe, sql, { user, client, begun, error: 'ANALYSIS_ERR' });
    stream.send(errorPacket(sent));
  }
}

function sendRows(stream: PacketStream, result: NonNullable<Result>, status: number): void {
  stream.send(lengthEncodedNumber(result.columns.length));
  for (const column of result.columns) stream.send(columnDefinition(column));
  stream.send(endOfRows(status));
  for (const row of result.rows) stream.send(Buffer.concat(row.map(lengthEncoded)));
  stream.send(endOfRows(status));
}

/** Every column is a string of utf8. */
function columnDefinition(name: string): Buffer {
  const names = ['def', '', '', '', name, ''].map(lengthEncoded);
  const type = Buffer.from([0x0c, 33, 0, 255, 255, 0, 0, 0xfd, 0, 0, 0, 0, 0]);
  return Buffer.concat([...names, type]);
}

function errorPacket(error: SqlError): Buffer {
  const code = Buffer.from([0xff, error.code & 255, error.code >> 8]);
  return Buffer.concat([code, Buffer.from(`#${error.state}`), Buffer.from(error.message)]);
}
