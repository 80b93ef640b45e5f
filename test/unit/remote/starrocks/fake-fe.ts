import { createHash } from 'node:crypto';
import { connect, type Server as NetServer, type Socket } from 'node:net';
import type { Duplex } from 'node:stream';
import { type Connection, createServer } from 'mysql2';
import type { SqlRow } from '#deploy/remote/starrocks/session/rows.ts';

/** What the FE does with a statement. `cut`: the connection ends. `hang`: silence. */
export type Answer =
  | 'ok'
  | 'hang'
  | 'cut'
  /** A result without rows, and then one with a row. */
  | 'two results'
  | { readonly error: string; readonly code?: number }
  | readonly SqlRow[]
  /** Rows as they are sent, also with fewer values than columns. */
  | { readonly columns: readonly string[]; readonly sent: readonly (readonly string[])[] };

/** The connection ends, the FE sends an error, or it asks the client for another authentication plugin. */
type LoginEnd = 'cut' | { readonly error: string } | { readonly plugin: string };

export interface FakeFe {
  readonly port: number;
  /** The password of all users, '' for none. */
  password: string;
  /** A user that does not exist. */
  missing: string;
  /** The passwords with which root gets in instead. */
  rootPasswords?: readonly string[];
  /** Ends each login of root in this way, whatever the password. */
  rootLogin?: LoginEnd;
  /** The user of every login, also of a refused one. */
  readonly logins: string[];
  answer: (sql: string) => Answer;
  /** The answer to the statement with which the program sets the variables of its session. */
  answerSession: (sql: string) => Answer;
  /** Every such statement that arrived. */
  readonly sessions: string[];
  /** Every other statement that arrived. */
  readonly statements: string[];
  readonly roundTrips: () => number;
  /** Connections that are open now. */
  readonly open: () => number;
  readonly connect: () => Promise<Duplex>;
  close(): Promise<void>;
}

interface ServerSide extends Connection {
  readonly stream: Socket;
  readonly serverConfig: { encoding: string };
  writeOk(status?: { readonly serverStatus: number }): void;
  writeColumns(columns: readonly object[]): void;
  writeTextRow(values: readonly string[]): void;
  handlePacket(packet?: { readonly sequenceId: number }): void;
}

interface AuthRequest {
  readonly user: string;
  readonly authPluginData1: Buffer;
  readonly authPluginData2: Buffer;
  readonly authToken: Buffer;
}

/** PROTOCOL_41, CONNECT_WITH_DB, SECURE_CONNECTION, PLUGIN_AUTH, LONG_FLAG: as StarRocks' handshake announces. */
const capabilities = 0x200 | 0x8 | 0x8000 | 0x80000 | 0x4;

const MORE_RESULTS_EXIST = 0x8;

const sha1 = (...parts: readonly Buffer[]): Buffer =>
  createHash('sha1').update(Buffer.concat(parts)).digest();

function nativeToken(password: string, scramble: Buffer): Buffer {
  if (password === '') return Buffer.alloc(0);
  const once = sha1(Buffer.from(password));
  const mix = sha1(scramble, sha1(once));
  return Buffer.from(once.map((byte, at) => byte ^ (mix[at] ?? 0)));
}

/** What speaks the MySQL protocol as an FE does, on a port of 127.0.0.1, with answers that the test decides. */
export async function fakeFe(answer: (sql: string) => Answer = () => 'ok'): Promise<FakeFe> {
  const sockets = new Set<Socket>();
  const answerSession: FakeFe['answerSession'] = () => 'ok';
  const fe: Omit<FakeFe, 'port' | 'roundTrips' | 'open' | 'connect' | 'close'> = {
    password: '',
    missing: '',
    answer,
    answerSession,
    sessions: [],
    statements: [],
    logins: [],
  };
  let [id, packets] = [0, 0];
  const server = createServer(connection => {
    const side = connection as unknown as ServerSide;
    // mysql2 writes each packet by itself: otherwise every answer waits 40 ms for an acknowledgement.
    side.stream.setNoDelay();
    sockets.add(side.stream);
    side.stream.on('close', () => sockets.delete(side.stream));
    side.on('error', () => undefined);
    let authenticated = false;
    // mysql2's server does not start the sequence again with each command, and both sides would warn.
    const handle = side.handlePacket.bind(side);
    side.handlePacket = packet => {
      if (packet !== undefined && authenticated) side.sequenceId = packet.sequenceId;
      handle(packet);
    };
    side.serverHandshake({
      protocolVersion: 10,
      serverVersion: '5.1.0',
      connectionId: ++id,
      statusFlags: 0,
      characterSet: 33,
      capabilityFlags: capabilities,
      authCallback(
        request: AuthRequest,
        reply: (error: null, refusal?: { message: string; code: number }) => void,
      ) {
        const scramble = Buffer.concat([request.authPluginData1, request.authPluginData2]).subarray(
          0,
          20,
        );
        fe.logins.push(request.user);
        if (request.user === 'root' && fe.rootLogin !== undefined)
          return endLogin(side, fe.rootLogin);
        const passwords = (request.user === 'root' && fe.rootPasswords) || [fe.password];
        authenticated =
          request.user !== fe.missing &&
          passwords.some(one => nativeToken(one, scramble).equals(request.authToken));
        const using = request.authToken.length > 0 ? 'YES' : 'NO';
        const message = `Access denied for user 'root' (using password: ${using})`;
        if (authenticated) reply(null);
        else reply(null, { message, code: 1045 });
      },
    });
    // StarRocks names utf8mb3, and sends all of UTF-8.
    side.serverConfig.encoding = 'utf8';
    const take = (text: string) => {
      packets += 1;
      const batch = text.split('\n;');
      for (const [at, sql] of batch.entries()) {
        const isOfSession = /^SET \w+ = .*, sql_select_limit = /.test(sql);
        (isOfSession ? fe.sessions : fe.statements).push(sql);
        const answer = isOfSession ? fe.answerSession(sql) : fe.answer(sql);
        respond(side, answer, at < batch.length - 1 ? MORE_RESULTS_EXIST : 0);
        if (typeof answer === 'string' || 'error' in answer) return;
      }
    };
    side.on('query', take);
    // mysql2's server tells of the text `SET …` as of a statement to prepare.
    side.on('stmt_prepare', take);
    // And of `EXECUTE AS …` as of one to execute, with the text last.
    side.on('stmt_execute', (...given: string[]) => take(given.at(-1) ?? ''));
  });
  const net = (server as unknown as { readonly _server: NetServer })._server;
  await new Promise<void>(resolve => net.listen(0, '127.0.0.1', resolve));
  const address = net.address();
  const port = typeof address === 'object' && address !== null ? address.port : 0;
  return Object.assign(fe, {
    port,
    roundTrips: () => packets,
    open: () => sockets.size,
    connect: () => dial(port),
    async close() {
      for (const socket of sockets) socket.destroy();
      await new Promise(resolve => net.close(resolve));
    },
  });
}

function endLogin(side: ServerSide, end: LoginEnd): void {
  if (end === 'cut' || 'error' in end) respond(side, end);
  else {
    const authSwitchRequest = Buffer.from(`\xfe${end.plugin}\0`, 'latin1');
    side.stream.write(
      Buffer.from([authSwitchRequest.length, 0, 0, side.sequenceId, ...authSwitchRequest]),
    );
  }
}

function respond(side: ServerSide, answer: Answer, status = 0): void {
  if (answer === 'cut') side.stream.destroy();
  else if (answer === 'ok') side.writeOk();
  else if (answer === 'two results') {
    side.writeOk({ serverStatus: MORE_RESULTS_EXIST });
    respond(side, [{ 1: '1' }]);
  } else if (answer !== 'hang' && 'error' in answer)
    side.writeError({ message: answer.error, code: answer.code ?? 1064 });
  else if (answer !== 'hang' && 'sent' in answer) {
    side.writeColumns(columns(answer.columns));
    for (const row of answer.sent) side.writeTextRow(row);
    side.writeEof(0, status);
  } else if (answer !== 'hang') {
    const names = Object.keys(answer[0] ?? { empty: '' });
    respond(
      side,
      { columns: names, sent: answer.map(row => names.map(name => row[name] as string)) },
      status,
    );
  }
}

const columns = (names: readonly string[]) =>
  names.map(name => ({
    catalog: 'def',
    schema: '',
    table: '',
    orgTable: '',
    name,
    orgName: name,
    characterSet: 33,
    columnLength: 255,
    columnType: 253,
    flags: 0,
    decimals: 0,
  }));

/** A stream to a port of 127.0.0.1; rejects when it is closed, as a forwarded channel does. */
export function dial(port: number): Promise<Duplex> {
  return new Promise((resolve, reject) => {
    const socket = connect(port, '127.0.0.1');
    socket.once('connect', () => {
      socket.removeListener('error', reject);
      resolve(socket);
    });
    socket.once('error', reject);
  });
}
