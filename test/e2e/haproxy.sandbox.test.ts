import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { appendFileSync, existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import {
  Agent,
  createServer,
  get,
  type IncomingMessage,
  type RequestOptions,
  request,
  type Server,
} from 'node:http';
import { connect, createServer as createTcpServer, type Socket } from 'node:net';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';
import { afterEach, beforeEach, describe, expect, it, onTestFinished } from 'vitest';
import { haproxyFiles } from '#compiler/clients/proxy-services.ts';
import { killGroup } from '../sandbox/docker/container.ts';
import { independentTests } from '../story-runner.ts';
import { cluster, host } from '../unit/compiler/back/sample.ts';
import {
  type FakeHttp,
  fakeBeHttp,
  fakeFeHttp,
  type HttpAnswer,
} from '../unit/remote/starrocks/fake-loads.ts';

/** Real HAProxy with the compiled files, before web servers that play FEs and BEs. */
const at = (last: number): string => `127.0.93.${last}`;
const PROXY = at(100);
const ALONE = ['--mount', '--map-root-user'];
const canRun = spawnSync('unshare', [...ALONE, 'haproxy', '-v']).status === 0;

let folder: string;
let proxy: ChildProcess;
const servers: Server[] = [];
const nodes: FakeHttp[] = [];

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-haproxy-'));
});

afterEach(async () => {
  const ended = proxy.exitCode === null ? once(proxy, 'close') : null;
  killGroup(proxy.pid ?? Number.NaN);
  await ended;
  for (const server of servers.splice(0)) server.close().closeAllConnections();
  for (const node of nodes.splice(0)) node.close();
  rmSync(folder, { recursive: true });
});

/** @param showHa what the FE says of the leader, and after how many milliseconds */
async function startFe(address: string, { master = 'db-1', ms = 0 } = {}): Promise<void> {
  const server = createServer(({ url = '' }, response) => {
    if (url.includes('SHOW_HA'))
      setTimeout(() => response.end(JSON.stringify({ master })), ms).unref();
    else response.setHeader('connection', 'close').end(address);
  });
  servers.push(server);
  await once(server.listen(8030, address), 'listening');
}

const knowNames = (lines: string): void => writeFileSync(join(folder, 'hosts'), lines);

/** The proxy knows no names but those of `knowNames`. */
function startProxy(frontends: readonly string[], names = '', others: string[] = []): void {
  const own = host(PROXY, {
    proxy: { address: null, port: 3306, http_port: 8080, hosts: [PROXY, ...others] },
  });
  for (const file of haproxyFiles(cluster({ hosts: frontends.map(address => host(address)) }), own))
    writeFileSync(join(folder, basename(file.path)), file.text.replace('inter 5s', 'inter 200ms'));
  knowNames(names);
  writeFileSync(join(folder, 'nsswitch.conf'), 'hosts: files\n');
  const script =
    'mount --bind hosts /etc/hosts && mount --bind nsswitch.conf /etc/nsswitch.conf && exec sh "$PWD/haproxy.sh" .';
  proxy = spawn('unshare', [...ALONE, 'sh', '-c', script], {
    cwd: folder,
    detached: true,
    stdio: ['ignore', 'pipe', 'ignore'],
  });
  proxy.stdout?.resume();
}

/** Returns the FEs that get no new clients although they serve. */
async function drained(): Promise<string[]> {
  const socket = connect(join(folder, 'admin.sock'));
  socket.write('show stat\n');
  const rows = (await text(socket).catch(() => '')).split('\n').map(row => row.split(','));
  return rows.flatMap(([backend, name = '', ...rest]) =>
    backend === 'mysql' && rest.includes('DRAIN') ? [name] : [],
  );
}

const servedBy = (): Promise<string> =>
  once(get({ host: PROXY, port: 8080, path: '/api/health', agent: false }), 'response').then(
    ([response]) => (response.statusCode === 503 ? 'nobody' : text(response)),
    () => 'nobody',
  );

const PATIENT = { timeout: 60_000, interval: 200 };

describe.skipIf(!canRun)('HAProxy', () => {
  independentTests();

  it('drains an FE that has no leader, but not an FE that is only slow to name its leader', async () => {
    await startFe(at(1));
    await startFe(at(2), { ms: 3500 });
    await startFe(at(3), { ms: 4500, master: 'unknown' });
    startProxy([at(1), at(2), at(3)]);
    await expect.poll(drained, PATIENT).toContain(at(3));
    expect(await drained()).toEqual([at(3)]);
  });

  it('finds an FE whose name was unknown at the start, and follows it to another address', async () => {
    await Promise.all([startFe(at(1)), startFe(at(2))]);
    startProxy(['db-1']);
    await expect.poll(() => existsSync(join(folder, 'admin.sock')), PATIENT).toBe(true);
    expect(await servedBy()).toBe('nobody');
    for (const address of [at(1), at(2)]) {
      knowNames(`${address} db-1\n`);
      await expect.poll(servedBy, PATIENT).toBe(address);
    }
  });

  it.each(['SIGUSR1', 'SIGTERM'] as const)(
    'refuses new connections after %s, also if its files have just changed, and ends after the open ones',
    async signal => {
      await startFe(at(1));
      startProxy([at(1)], '', [at(101)]);
      await expect.poll(servedBy, PATIENT).toBe(at(1));
      const client = connect(8080, PROXY);
      client.write('GET /api/health HTTP/1.1\r\n');
      await servedBy();

      appendFileSync(join(folder, 'haproxy.cfg'), '# changed\n');
      proxy.kill(signal);
      await expect.poll(servedBy, PATIENT).toBe('nobody');
      proxy.kill(signal);

      client.write('host: proxy\r\nconnection: close\r\n\r\n');
      expect(await text(client)).toContain(at(1));
      await expect.poll(() => proxy.exitCode, PATIENT).not.toBeNull();
    },
  );
});

const LOAD = '/api/sales/orders/_stream_load';

/** @param answer to everything but the checks of HAProxy */
async function startFeThat(
  address: string,
  answer: (request: IncomingMessage) => HttpAnswer,
): Promise<void> {
  const isCheck = ({ url = '' }: IncomingMessage) => /health|SHOW_HA/.test(url);
  nodes.push(
    await fakeFeHttp(one => (isCheck(one) ? { body: 'well' } : answer(one)), {
      host: address,
      port: 8030,
    }),
  );
}

/** Its answer tells what has arrived. */
async function startBe(address: string): Promise<void> {
  const told = (rows: string, { url, headers }: IncomingMessage): HttpAnswer => ({
    body: { at: address, url, bytes: rows.length, columns: headers['columns']?.length },
  });
  nodes.push(await fakeBeHttp(told, { host: address, port: 8040 }));
}

const redirectTo =
  (place: string) =>
  ({ url }: IncomingMessage): HttpAnswer => ({ location: `http://${place}${url}` });

async function startServingProxy(frontends: readonly string[], names = ''): Promise<void> {
  startProxy(frontends, names);
  await expect
    .poll(async () => (await send({ method: 'GET', path: '/api/health' })).body, PATIENT)
    .toBe('well');
}

/** A client that follows no redirect. */
async function send(options: RequestOptions, rows = '') {
  const sent = request({
    host: PROXY,
    port: 8080,
    agent: false,
    method: 'PUT',
    path: LOAD,
    ...options,
  });
  sent.on('error', () => undefined).end(rows);
  const [response] = (await once(sent, 'response')) as [IncomingMessage];
  const body = await text(response);
  return {
    status: response.statusCode,
    location: response.headers.location,
    body: body.match(/^["{]/) ? JSON.parse(body) : body,
  };
}

describe.skipIf(!canRun)('HAProxy, for Stream Loads,', () => {
  independentTests();

  it('sends each load to the BE that an FE chooses, and the FE gets the login and the headers but no rows', async () => {
    await Promise.all([startBe(at(11)), startBe(at(12))]);
    const chosen = [at(12), at(11), at(11)];
    const seen: IncomingMessage['headers'][] = [];
    await startFeThat(at(1), one => redirectTo(`${chosen[seen.push(one.headers) - 1]}:8040`)(one));
    await startServingProxy([at(1), at(2)]);
    const options = { auth: 'app:secret', headers: { columns: 'c'.repeat(30_000) } };
    for (const be of chosen) {
      const { body } = await send(options, '1\n'.repeat(500_000));
      expect(body).toEqual({ at: be, url: LOAD, bytes: 1_000_000, columns: 30_000 });
    }
    const authorization = `Basic ${btoa('app:secret')}`;
    expect(seen[0]).toMatchObject({
      ...options.headers,
      authorization,
      expect: '100-continue',
      'content-length': '0',
    });
  });

  it('finds a BE by its name, and by an address of IPv6', async () => {
    await Promise.all([startBe(at(2)), startBe('::1')]);
    const places = ['db-2:8040', '[::1]:8040'];
    await startFeThat(at(1), one => redirectTo(places.shift() ?? '')(one));
    await startServingProxy(['db-1', 'db-2'], `${at(1)} db-1\n${at(2)} db-2\n`);
    expect([(await send({}, '1')).body.at, (await send({}, '1')).body.at]).toEqual([at(2), '::1']);
  });

  it("follows a transaction's redirects to the leader and its BE, and the leader gets begin, load and commit once", async () => {
    await startBe(at(11));
    const steps: string[] = [];
    await startFeThat(at(1), redirectTo(`${at(2)}:8030`));
    await startFeThat(at(2), one => {
      steps.push(one.url ?? '');
      return one.url?.endsWith('commit')
        ? { body: { Status: 'OK' } }
        : redirectTo(`${at(11)}:8040`)(one);
    });
    await startServingProxy([at(1), at(2)]);
    const [begin, load, commit] = [
      '/api/transaction/begin',
      '/api/transaction/load',
      '/api/transaction/commit',
    ];
    // The proxy chooses the first FE by chance.
    for (let time = 0; time < 10; time += 1) {
      expect((await send({ method: 'POST', path: begin })).body).toEqual({
        at: at(11),
        url: begin,
        bytes: 0,
      });
      expect((await send({ path: load }, '1\n')).body).toEqual({ at: at(11), url: load, bytes: 2 });
      expect((await send({ method: 'POST', path: commit })).body).toEqual({ Status: 'OK' });
      expect(steps.splice(0)).toEqual([begin, load, commit]);
    }
  });

  it('asks the leader for the state of a load, whichever FE the client would get', async () => {
    const path = '/api/sales/get_load_state?label=a';
    await startFeThat(at(1), redirectTo(`${at(3)}:8030`));
    await startFeThat(at(2), redirectTo(`${at(3)}:8030`));
    await startFeThat(at(3), ({ url, headers }) => ({
      body: { url, login: headers.authorization },
    }));
    await startServingProxy([at(1), at(2), at(3)]);
    for (let client = 20; client < 30; client += 1) {
      const { status, body } = await send({
        method: 'GET',
        path,
        auth: 'app:secret',
        localAddress: at(client),
      });
      expect([status, body]).toEqual([200, { url: path, login: `Basic ${btoa('app:secret')}` }]);
    }
  });

  it("passes an FE's refusal on to the client, and also a redirect to a BE that the proxy cannot reach", async () => {
    const away = [`http://${at(13)}:8040${LOAD}`, `http://db-9:8040${LOAD}`];
    const answers: HttpAnswer[] = [
      { status: 401, body: 'denied' },
      ...away.map(location => ({ location })),
      'cut',
    ];
    await startFeThat(at(1), () => answers.shift() ?? {});
    await startServingProxy([at(1)]);
    expect(await send({}, '1')).toEqual({ status: 401, body: 'denied' });
    for (const location of away)
      expect(await send({}, '1')).toEqual({ status: 307, location, body: '' });
    expect((await send({}, '1')).status).toBe(502);
  });

  it('forwards an ErrorURL only to a BE of the cluster, and only if that asks for a login', async () => {
    const arrived: string[] = [];
    const startBeWithRows = async (address: string, { hasLogin = true, port = 8040 } = {}) => {
      const answer = (_: string, { headers }: IncomingMessage): HttpAnswer => {
        arrived.push(`${address}:${port}`);
        const isRefused = hasLogin && headers.authorization === undefined;
        return isRefused ? { status: 401 } : { body: `rows of ${address}` };
      };
      nodes.push(await fakeBeHttp(answer, { host: address, port }));
    };
    await Promise.all([startBeWithRows(at(1)), startBeWithRows(at(2)), startBeWithRows(at(11))]);
    await startBeWithRows(at(1), { port: 8041 });
    await startBeWithRows(at(3), { hasLogin: false });
    await startFeThat(at(1), () => ({ body: 'of the FE' }));
    await startServingProxy([at(1), 'db-2', at(3), at(4)], `${at(2)} db-2\n`);
    const read = (host: string, auth: string | null = 'app:secret') =>
      send({ method: 'GET', path: '/api/_load_error_log?file=a', headers: { host }, auth });

    expect((await read(`${at(1)}:8040`)).body).toBe(`rows of ${at(1)}`);
    expect((await read(`${at(1)}:8040`, null)).status).toBe(401);
    for (const host of [at(2), 'DB-2'])
      expect((await read(`${host}:8040`)).body).toBe(`rows of ${at(2)}`);

    arrived.length = 0;
    const others = [at(3), at(4), at(11)].map(address => `${address}:8040`);
    for (const host of [...others, `${at(1)}:8041`, `${PROXY}:8080`, 'proxy'])
      expect(await read(host)).toMatchObject({
        status: 403,
        body: expect.stringContaining('load_tracking_logs'),
      });
    expect(arrived).toEqual([`${at(3)}:8040`]);
  });

  it('follows no redirect of other requests, and never shares an FE connection between clients', async () => {
    await startBe(at(11));
    const ports = new Set<number | undefined>();
    await startFeThat(at(1), one => {
      ports.add(one.socket.remotePort);
      return redirectTo(`${at(11)}:8040`)(one);
    });
    await startServingProxy([at(1)]);
    // HAProxy shares a connection only from the second request of a client on.
    const clients = [new Agent({ keepAlive: true }), new Agent({ keepAlive: true })];
    const portsOf = async (agent: Agent): Promise<unknown[]> => {
      ports.clear();
      for (const path of ['/api/sales/orders/_query_plan', '/api/v1/catalogs/default_catalog/sql'])
        expect((await send({ agent, method: 'POST', path })).status).toBe(307);
      return [...ports];
    };
    const used: unknown[][] = [];
    for (const agent of [...clients, ...clients]) used.push(await portsOf(agent));
    for (const agent of clients) agent.destroy();
    const [first = [], second = []] = used;
    expect(used).toEqual([first, second, first, second]);
    expect(new Set([...first, ...second]).size).toBe(2);
  });
});

/** Writes the file of a run, and waits until the proxy has read it. */
async function delay(what: string, tables: readonly string[] = [], seconds = 60): Promise<void> {
  const endsAt = Math.floor(Date.now() / 1000) + seconds;
  writeFileSync(join(folder, 'delay'), [`${endsAt} ${what}`, ...tables, ''].join('\n'));
  await sleep(200);
}

/** Sends all at once. Returns the names of those that have no answer a second after the first one, and a promise of all answers. */
async function unanswered(requests: Readonly<Record<string, () => Promise<unknown>>>) {
  const names = new Set(Object.keys(requests));
  const answers = Object.entries(requests).map(([name, ask]) =>
    ask().finally(() => names.delete(name)),
  );
  await Promise.race(answers);
  await sleep(1000);
  return { names: [...names], answers: Promise.all(answers) };
}

async function processId(): Promise<string | undefined> {
  const socket = connect(join(folder, 'admin.sock'));
  socket.write('show info\n');
  return /^Pid: (\d+)/m.exec(await text(socket))?.[1];
}

/** Plays the port for SQL of an FE, which answers all bytes with themselves. */
async function startEchoingFe(address: string): Promise<void> {
  const server = createTcpServer(socket => socket.on('error', () => undefined).pipe(socket));
  onTestFinished(() => void server.close());
  await once(server.listen(9030, address), 'listening');
}

function sqlSession(): Socket {
  const socket = connect(3306, PROXY).on('error', () => undefined);
  onTestFinished(() => void socket.destroy());
  return socket;
}

async function exchange(socket: Socket, packet: Buffer): Promise<void> {
  socket.write(packet);
  let length = 0;
  for await (const chunk of socket.iterator({ destroyOnReturn: false })) {
    length += chunk.length;
    if (length >= packet.length) break;
  }
  expect(length).toBe(packet.length);
}

function statement(sql: string): Buffer {
  const packet = Buffer.from(`\0\0\0\0\x03${sql}`);
  packet.writeUIntLE(packet.length - 4, 0, 3);
  return packet;
}

describe.skipIf(!canRun)('HAProxy, while a run changes the leader,', () => {
  independentTests();

  it('delays the loads into some tables, then all new loads, then all requests for the leader, and loses none', async () => {
    await startBe(at(11));
    await startFeThat(at(1), redirectTo(`${at(11)}:8040`));
    await startServingProxy([at(1)]);
    const step = (verb: string, db: string, table: string) => () =>
      send({ method: 'POST', path: `/api/transaction/${verb}`, headers: { db, table } });
    const requests = {
      orders: () => send({}, '1\n'.repeat(100_000)),
      encoded: () => send({ path: '/api/sales/%e8%ae%a2%20%E5%8D%95/_stream_load' }, '1'),
      stock: () => send({ path: '/api/sales/stock/_stream_load' }, '1'),
      'begin orders': step('begin', 'sales', 'Orders'),
      'begin stock': step('begin', 'sales', 'stock'),
      'begin logs': step('begin', 'logs', 'any'),
      'rows of orders': () => send({ path: '/api/transaction/load' }, '1'),
      'commit orders': step('commit', 'sales', 'orders'),
      state: () => send({ method: 'GET', path: '/api/sales/get_load_state?label=a' }),
      schema: () => send({ method: 'GET', path: '/api/sales/orders/_schema' }),
    };

    await delay('tables', ['sales/orders', `sales/${encodeURIComponent('订 单')}`, 'logs/']);
    const first = await unanswered(requests);
    expect(first.names).toEqual(['orders', 'encoded', 'begin orders', 'begin logs']);

    await delay('loads');
    const second = await unanswered(requests);
    expect(second.names).toEqual(Object.keys(requests).slice(0, 6));

    await delay('writes');
    const third = await unanswered(requests);
    expect(third.names).toEqual(Object.keys(requests).slice(0, -1));

    rmSync(join(folder, 'delay'));
    for (const { answers } of [first, second, third]) {
      const [orders, ...others] = await answers;
      expect(orders).toMatchObject({ body: { at: at(11), bytes: 200_000 } });
      expect(others.slice(0, -1)).toMatchObject(Array(8).fill({ status: 200 }));
    }
  });

  it('delays the statements that may write, also in sessions from before a reload, until the delay ends by itself', async () => {
    await Promise.all([startFeThat(at(1), () => ({})), startEchoingFe(at(1))]);
    await startServingProxy([at(1)]);
    const insert = statement('INSERT INTO orders VALUES (1)');
    const [old, inTransaction, afterTransaction] = [sqlSession(), sqlSession(), sqlSession()];
    await exchange(old, insert);
    await exchange(inTransaction, statement('BEGIN'));
    for (const sql of ['BEGIN', 'COMMIT']) await exchange(afterTransaction, statement(sql));

    const processBefore = await processId();
    appendFileSync(join(folder, 'haproxy.cfg'), '# changed\n');
    await expect.poll(processId, PATIENT).not.toBe(processBefore);

    await delay('loads');
    await exchange(old, insert);
    // The file of a killed run, after the clock has been set back by an hour.
    await delay('writes', [], 3600);
    await exchange(old, insert);

    await delay('writes', [], 5);
    const inNewSession = (packet: Buffer) => () => exchange(sqlSession(), packet);
    const { names, answers } = await unanswered({
      old: () => exchange(old, insert),
      'after a transaction': () => exchange(afterTransaction, insert),
      large: inNewSession(statement(`insert into orders values ${'(1),'.repeat(100_000)}(1)`)),
      'with a comment': inNewSession(statement('/* select */ CREATE TABLE t (id INT)')),
      encrypted: inNewSession(Buffer.from([23, 3, 3, 0, 1, 42])),
      'in a transaction': () => exchange(inTransaction, insert),
      read: inNewSession(statement('/* driver */ (SELECT 1)')),
      ping: inNewSession(Buffer.from([1, 0, 0, 0, 14])),
      login: inNewSession(Buffer.from([2, 0, 0, 1, 3, 0])),
    });
    expect(names).toEqual(['old', 'after a transaction', 'large', 'with a comment', 'encrypted']);
    await answers;
  });
});

/** Sends the text as it is, and returns the status of each answer. */
async function sendRaw(requests: string): Promise<number[]> {
  const socket = connect(8080, PROXY);
  socket.write(requests);
  return [...(await text(socket)).matchAll(/HTTP\/1\.\d (\d{3}) /g)].map(([, status]) =>
    Number(status),
  );
}

/** @param line the method and the target */
const rawRequest = (line: string, headers = 'connection: close\r\n'): string =>
  `${line} HTTP/1.1\r\nhost: ${PROXY}:8080\r\n${headers}\r\n`;

/** Starts a proxy before an FE that answers everything, and returns the list of the requests that reach this FE. */
async function startBeforeTrustingFe(): Promise<string[]> {
  const arrived: string[] = [];
  await startFeThat(at(1), ({ method, url }) => ({ body: arrived.push(`${method} ${url}`) }));
  await startServingProxy([at(1)]);
  return arrived;
}

/** Returns the requests that the proxy does not refuse. */
async function notRefused(lines: readonly string[]): Promise<string[]> {
  const statuses = await Promise.all(lines.map(line => sendRaw(rawRequest(line))));
  return lines.filter((_, index) => !['400', '403'].includes(String(statuses[index])));
}

describe.skipIf(!canRun)('HAProxy, whose address an FE trusts,', () => {
  independentTests();

  it('forwards the requests of loaders, connectors and the SQL API unchanged', async () => {
    const arrived = await startBeforeTrustingFe();
    const lines = [
      `PUT ${LOAD}`,
      'PUT /api/sales/%E8%AE%A2%E5%8D%95%20v1.2%25/_stream_load',
      'PUT /api/sales-eu/orders$2024..2025/_stream_load',
      'PUT /api/transaction/load',
      ...['begin', 'prepare', 'commit', 'rollback'].map(step => `POST /api/transaction/${step}`),
      'GET /api/sales/get_load_state?label=a%2Fb;c',
      'POST /api/sales/orders/_cancel?label=a',
      'GET /api/sales/orders/_stream_load_meta?type=nodes',
      'POST /api/sales/orders/_query_plan',
      'GET /api/sales/orders/_schema',
      'GET /api/sales/orders/_count',
      'GET /api/v2/catalogs/default_catalog/databases/sales/tables/orders/schema',
      'GET /api/v2/catalogs/default_catalog/databases/sales/tables/orders/partition?page_num=1',
      'POST /api/v1/catalogs/default_catalog/sql',
      'POST /api/v1/catalogs/default_catalog/databases/sales/sql',
    ];
    for (const line of lines) await sendRaw(rawRequest(line));
    expect(arrived).toEqual(lines);
  });

  it('refuses the paths that trust an address or need no login, and says where to go', async () => {
    const arrived = await startBeforeTrustingFe();
    const trusting =
      'image?version=1 info version put journal_id role check dump dump_starmgr service_id'.split(
        ' ',
      );
    const withoutLogin = [
      ...'bootstrap connection get_small_file idle_status memory_usage oauth2 query/progress show_data'.split(
        ' ',
      ),
      ...'show_meta_info show_runtime_info v2/feature v2/get_cluster_snapshot_restore_state'.split(
        ' ',
      ),
    ];
    const ofBackends = [
      'GET /api/_stop_be',
      'POST /api/update_config',
      'GET /api/_load_error_log?file=a',
    ];
    const lines = [
      ...[...trusting, 'metrics', ''].map(path => `GET /${path}`),
      ...withoutLogin.map(path => `GET /api/${path}`),
      ...ofBackends,
      ...['GET', 'HEAD', 'POST', 'DELETE', 'put'].map(method => `${method} ${LOAD}`),
    ];
    expect(await notRefused(lines)).toEqual([]);
    expect(arrived).toEqual([]);
    expect(await send({ method: 'GET', path: '/version' })).toMatchObject({
      status: 403,
      body: expect.stringMatching(/use the port of an FE\.\n$/),
    });
  });

  it('refuses other spellings of a forbidden path, and paths that only begin or end like an allowed one', async () => {
    const arrived = await startBeforeTrustingFe();
    const targets = [
      ...[
        '//version',
        '/./version',
        '/%76ersion',
        '/version/',
        '/version;/api/health',
        '/version?/api/health',
      ],
      ...[
        '/api/../version',
        '/api/health/../../version',
        '/api/%2e%2e/version',
        '/version#/api/health',
      ],
      ...[
        '/api/show_data?/get_load_state',
        '/api/show_data#/get_load_state',
        '/api/show_data;/get_load_state',
      ],
      ...[
        '/api/../get_load_state',
        '/api/%2E./get_load_state',
        '/api//get_load_state',
        '/api/sales/./_schema',
      ],
      ...[
        '/api/..%2Fversion/get_load_state',
        '/api/..\\version/get_load_state',
        '/api/..%5cversion/get_load_state',
      ],
      ...[
        '/api/show_data%00/get_load_state',
        '/api/show_data\t/get_load_state',
        '/api/sales/get_load_state/x',
      ],
      ...[
        `http://${PROXY}:8080/version`,
        `http://${PROXY}:8080/api/sales/get_load_state`,
        'version',
        '*',
      ],
    ];
    const lines = [
      ...targets.map(target => `GET ${target}`),
      // A BE ends the path at `#`, and an FE does not.
      'PUT /api/query_cache/invalidate_all#/_stream_load',
      `CONNECT ${at(1)}:8030`,
    ];
    expect(await notRefused(lines)).toEqual([]);
    expect(arrived).toEqual([]);
  });

  it('judges each request of a connection, also after a wish to upgrade it', async () => {
    const arrived = await startBeforeTrustingFe();
    const allowed = 'GET /api/sales/orders/_schema';
    for (const headers of ['', 'connection: upgrade\r\nupgrade: other\r\n'])
      expect(await sendRaw(rawRequest(allowed, headers) + rawRequest('GET /version'))).toEqual([
        200, 403,
      ]);
    expect(arrived).toEqual([allowed, allowed]);
  });
});
