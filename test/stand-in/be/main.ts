import { readFileSync } from 'node:fs';
import { createServer as createHttpServer } from 'node:http';
import { createServer, type Server } from 'node:net';
import { totalmem } from 'node:os';
import { text } from 'node:stream/consumers';
import { parseArgs } from 'node:util';
import { now } from '../process/clock.ts';
import { MissingVariable, readConf } from '../process/conf-file.ts';
import { openBeLog } from '../process/log.ts';
import { boundAddresses, ownAddress } from '../process/own-address.ts';
import { sleep } from '../process/pace.ts';
import { buildName, readRelease } from '../process/release.ts';
import { listen } from '../wire/json-lines.ts';
import { loadRequest } from '../wire/load-request.ts';
import { changedSettings, judgeBeConf, LiveConfig } from './be-config.ts';
import { Exit } from './exit.ts';
import type { NodeType } from './heartbeat-message.ts';
import { type BackendProcess, serveHeartbeats } from './heartbeat-server.ts';
import { refusalOfRequest } from './http-login.ts';
import { beMetrics } from './metrics.ts';
import { openStorage, type StoragePath, testDisks } from './storage.ts';
import { streamLoad } from './stream-load.ts';

/** A BE starts faster than an FE. */
const startMs = Number(process.env['STANDIN_START_MS'] ?? '1500') / 3;
const home = process.env['STARROCKS_HOME'] ?? process.cwd();
const release = readRelease(`${home}/lib`);
const { values } = parseArgs({
  options: { cn: { type: 'boolean' }, logconsole: { type: 'boolean' } },
});
const type: NodeType = values.cn === true ? 'CN' : 'BE';
const log = openBeLog(
  `${home}/log/${type.toLowerCase()}.INFO`,
  values.logconsole === true ? 'console' : 'file',
);

const STEPS = [
  'daemon threads start',
  'backend network options init',
  'global env init',
  'storage engine init',
  'exec env init',
  'start thrift server',
  'start brpc server',
  'start http server',
];

/** LOG(FATAL) aborts. */
function fatal(message: string): never {
  log('ERROR', message);
  process.exit(134);
}

function fail(message: string, code = 1): never {
  process.stderr.write(`${message}\n`);
  process.exit(code);
}

const refuseConf = (why: string): never => fail(`${why}\nerror read config file. `, 255);

let onSigterm: () => unknown = () => process.exit(0);
process.on('SIGTERM', () => onSigterm());
process.on('SIGINT', () => process.exit(130));
process.on('uncaughtException', error => fatal(error.stack ?? String(error)));

function readOwnConf(): Map<string, string> {
  const file = `${home}/conf/${type.toLowerCase()}.conf`;
  let conf: Map<string, string>;
  try {
    conf = readConf(readFileSync(file, 'utf8'), process.env);
  } catch (error) {
    if (error instanceof MissingVariable)
      refuseConf(`Invalid value of config '${error.key}': '${error.written}'`);
    return refuseConf(`Fail to open ${file}`);
  }
  const { unknown, bad } = judgeBeConf(conf, release);
  if (bad !== null) refuseConf(bad);
  for (const key of unknown) log('WARN', `Ignored unknown config: ${key}`, 'configbase.cpp:240');
  return conf;
}

const port = (conf: ReadonlyMap<string, string>, key: string, fallback: number): number =>
  Number(conf.get(key) ?? fallback);

/** Reads `80%` of the machine's memory, or `4G` (parse_util.cpp). A quoted value or `4GB` fails. */
function memLimit(text: string): number {
  const match = /^(\d+(?:\.\d+)?)(%|[BKMGT]?)$/i.exec(text);
  if (match === null) fail(`Failed to parse mem limit from '${text}'.`);
  const [, number, unit = ''] = match;
  if (unit === '%') return (totalmem() * Number(number)) / 100;
  return Number(number) * 1024 ** Math.max(0, 'BKMGT'.indexOf(unit.toUpperCase() || 'B'));
}

/**
 * A real BE also refuses fewer than 60,000 if be.conf has no such line. The stand-in does not, because the sandbox has the
 * limits of its user.
 */
function checkOpenFiles(conf: ReadonlyMap<string, string>): void {
  const least = Number(conf.get('min_file_descriptor_number') ?? 0);
  const [, limit] = /^Max open files +(\d+)/m.exec(readFileSync('/proc/self/limits', 'utf8')) ?? [];
  if (!(Number(limit) < least)) return;
  const why = `File descriptor number is less than ${least}. Please use (ulimit -n) to set a value equal or greater than ${least}`;
  log('ERROR', why, 'storage_engine.cpp:428');
  log('ERROR', 'file descriptors limit is too small');
  process.exit(1);
}

function storage(conf: ReadonlyMap<string, string>): readonly StoragePath[] {
  try {
    const paths = openStorage(conf.get('storage_root_path') ?? `${home}/storage`, type);
    setInterval(() => testDisks(paths), 5000).unref();
    return paths;
  } catch (error) {
    return fatal(error instanceof Error ? error.message : String(error));
  }
}

async function main(): Promise<void> {
  const conf = readOwnConf();
  checkOpenFiles(conf);
  const host = ownAddress(conf.get('priority_networks') ?? '');
  const be: BackendProcess = {
    type,
    release,
    host,
    addresses: boundAddresses(host),
    storage: storage(conf),
    ports: {
      be_port: port(conf, 'be_port', 9060),
      http_port: port(conf, conf.has('be_http_port') ? 'be_http_port' : 'webserver_port', 8040),
      heartbeat_port: port(conf, 'heartbeat_service_port', 9050),
      brpc_port: port(conf, 'brpc_port', 8060),
      starlet_port: port(conf, 'starlet_port', 9070),
    },
    mem_limit: memLimit(conf.get('mem_limit') ?? '90%'),
    started_at: now(),
    settings: changedSettings(conf),
    live: new LiveConfig(conf, release),
    exit: new Exit(),
    log,
    work: { queries: 0, publish: 0, commit: 0, rollback: 0 },
    heartbeat: null,
  };
  log('INFO', ` version ${buildName(be.release)}`, 'daemon.cpp:366');
  for (const [at, step] of STEPS.entries())
    log('INFO', `${type} start step ${at + 1}: ${step} successfully`);
  await sleep(startMs);
  const servers = await openPorts(be, conf).catch(error =>
    fatal(`${type} start failed: ${String(error)}`),
  );
  onSigterm = () => be.exit.run(be, servers, log);
  log('INFO', `${type} started successfully`);
}

async function openPorts(
  be: BackendProcess,
  conf: ReadonlyMap<string, string>,
): Promise<readonly Server[]> {
  const arrow = port(conf, 'arrow_flight_port', -1);
  const { be_port, brpc_port, starlet_port, http_port } = be.ports;
  const silent = [be_port, brpc_port, starlet_port, ...(arrow > 0 ? [arrow] : [])];
  const servers: Server[] = [];
  for (const address of be.addresses) {
    for (const number of [...silent, http_port]) {
      const server =
        number === http_port
          ? httpServer(be, conf)
          : createServer(socket => void socket.on('error', () => {}).resume());
      await listen(server, number, address);
      servers.push(server);
    }
  }
  return [...servers, ...(await serveHeartbeats(be))];
}

function httpServer(
  be: BackendProcess,
  conf: ReadonlyMap<string, string>,
): ReturnType<typeof createHttpServer> {
  return createHttpServer(async (request, response) => {
    const load = loadRequest(request);
    if (load !== null)
      return void response.end(
        await streamLoad(
          be,
          load,
          text(request).catch(() => ''),
        ),
      );
    const refusal = await refusalOfRequest(be, conf, request);
    if (refusal !== null) return void response.writeHead(refusal.status).end(refusal.body);
    const path = request.url?.split('?')[0];
    if (path === '/metrics') {
      response.writeHead(200, { 'Content-Type': 'text/plain; version=0.0.4' });
      return void response.end(beMetrics(be));
    }
    const healthy = path === '/api/health';
    response.writeHead(healthy ? 200 : 404, { 'Content-Type': 'application/json' });
    response.end(healthy ? '{"status": "OK","msg": "To Be Added"}' : '');
  });
}

void main();
