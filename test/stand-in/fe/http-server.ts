import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import { hostPort } from '#compiler/contract/address.ts';
import { addressOf } from '../process/host-names.ts';
import { buildName, isAtLeast } from '../process/release.ts';
import { imageFolders, probesAskForLogin } from '../releases.ts';
import { listen } from '../wire/json-lines.ts';
import { basicLogin, loadRequest } from '../wire/load-request.ts';
import type { FrontendProcess } from './frontend-process.ts';
import { isExiting } from './graceful-exit.ts';
import { answerTransaction } from './held-drains.ts';
import { STARMGR } from './metadata.ts';
import { feMetrics } from './metrics.ts';
import { setConfig } from './set-config.ts';
import { reachFrontends } from './silence.ts';
import { coordinator, mayLogIn } from './stream-load.ts';

interface Reply {
  readonly status: number;
  readonly type: 'application/json' | 'text/html' | 'text/plain';
  readonly body: string;
  readonly headers?: Readonly<Record<string, string>>;
}

/** Serves http_port for health checks, metrics, loads, joining FEs and the leader's heartbeat. */
export async function serveHttp(fe: FrontendProcess): Promise<void> {
  const metrics = feMetrics(fe);
  for (const address of fe.addresses) {
    const server = createServer(async (request, response) => {
      if (request.url?.startsWith('/api/show_meta_info')) await reachFrontends(fe);
      const verb = /^\/api\/transaction\/(begin|load|prepare|commit|rollback)$/.exec(
        request.url ?? '',
      )?.[1];
      send(
        response,
        verb === undefined ? reply(fe, request, metrics) : await transaction(fe, verb, request),
      );
    });
    // An FE never asks for the body of a load.
    server.on('checkContinue', (request, response) => server.emit('request', request, response));
    server.keepAliveTimeout = 0;
    await listen(
      server as unknown as Parameters<typeof listen>[0],
      fe.config.port('http_port'),
      address,
    );
  }
}

function send(response: ServerResponse, { status, type, body, headers }: Reply): void {
  response.sendDate = false;
  response.writeHead(status, {
    'content-length': Buffer.byteLength(body),
    ...headers,
    'content-type': type,
  });
  response.end(body);
}

function reply(fe: FrontendProcess, request: IncomingMessage, metrics: () => string): Reply {
  const url = new URL(request.url ?? '/', 'http://fe');
  const from = request.socket.remoteAddress ?? '';
  if (
    /^\/(api\/|metrics$)/.test(url.pathname) &&
    !mayProbe(fe, request, url.searchParams.get('token'))
  )
    return NO_LOGIN;
  if (loadRequest(request) !== null) return redirect(fe, request);
  switch (url.pathname) {
    case '/api/bootstrap':
      return bootstrap(fe, url.searchParams.get('token'));
    case '/api/health':
      return isExiting() ? { status: 500, type: 'text/plain', body: '' } : health(fe);
    case '/api/show_meta_info':
      return highAvailability(fe);
    case '/api/_set_config':
      return setConfig(fe, url, request.headers.authorization);
    case '/metrics':
      return { status: 200, type: 'text/plain', body: metrics() };
    case '/role':
    case '/version':
    case '/info':
    case '/image':
    case '/check':
      return forMembers(fe, url, from);
    default:
      return { status: 404, type: 'text/html', body: 'Not Found' };
  }
}

/** Other FEs show the cluster's token. Everybody else must log in, if this release asks for that. */
function mayProbe(fe: FrontendProcess, request: IncomingMessage, token: string | null): boolean {
  if (
    !fe.config.isOn('enable_http_auth') ||
    !probesAskForLogin(fe.release) ||
    token === fe.version.token
  )
    return true;
  return mayLogIn(fe, basicLogin(request));
}

const NO_LOGIN: Reply = {
  status: 401,
  type: 'text/html',
  body: 'Need auth information.',
  headers: { 'www-authenticate': 'Basic realm=""' },
};

/** LoadAction.java */
function redirect(fe: FrontendProcess, request: IncomingMessage): Reply {
  if (!mayLogIn(fe, basicLogin(request))) return NO_LOGIN;
  const failed = (why: string): Reply => {
    const Message = `class com.starrocks.common.DdlException: ${why}`;
    return {
      status: 200,
      type: 'application/json',
      body: JSON.stringify({ Status: 'FAILED', Message }),
    };
  };
  if (request.headers.expect === undefined) return failed('There is no 100-continue header');
  const node = coordinator(fe);
  if (node === null) return failed('No backend alive.');
  const headers = { location: `http://${node}${request.url}`, connection: 'close' };
  return { status: 307, type: 'text/html', body: '', headers };
}

/** TransactionLoadAction.java */
async function transaction(
  fe: FrontendProcess,
  verb: string,
  request: IncomingMessage,
): Promise<Reply> {
  if (!mayLogIn(fe, basicLogin(request))) return NO_LOGIN;
  const { isLeader, leader } = fe.replication;
  if (isLeader)
    return {
      status: 200,
      type: 'application/json',
      body: await answerTransaction(fe, verb, request),
    };
  const location = `http://${hostPort(leader?.host ?? '', fe.config.port('http_port'))}${request.url}`;
  return { status: 307, type: 'text/html', body: '', headers: { location } };
}

function bootstrap(fe: FrontendProcess, token: string | null): Reply {
  const mayKnow = token === fe.version.token;
  const { config, replication } = fe;
  const heap = isAtLeast(fe.release, '3.5.0') ? '"heapUsedPercent":0.0,' : '';
  const facts = mayKnow
    ? `"replayedJournalId":${replication.position.index},"queryPort":${config.port('query_port')},"rpcPort":${config.port('rpc_port')},"feStartTime":${fe.started_at},"feVersion":"${buildName(fe.release)}",`
    : '"replayedJournalId":0,"queryPort":0,"rpcPort":0,"feStartTime":0,';
  const failed = token !== null && !mayKnow;
  const verdict = failed
    ? '"status":"FAILED","code":"0","msg":"invalid parameter","message":"OK"'
    : '"status":"OK","code":"0","msg":"Success","message":"OK"';
  return { status: 200, type: 'application/json', body: `{${facts}${heap}${verdict}}` };
}

function health(fe: FrontendProcess): Reply {
  const backends = fe.replication.state?.backends.filter(be => be.kind === 'backend') ?? [];
  const online = backends.filter(be => be.alive).length;
  const body = `{"online_backend_num":${online},"total_backend_num":${backends.length},"status":"OK"}`;
  return { status: 200, type: 'application/json', body };
}

/** What `action=SHOW_HA` answers (ShowMetaInfoAction.java). */
function highAvailability({ replication, me }: FrontendProcess): Reply {
  const { leader, inTouch, isLeader } = replication;
  const role = isLeader ? 'LEADER' : inTouch ? me.role : 'UNKNOWN';
  const hostsOf = (wanted: string): string =>
    (replication.state?.frontends ?? [])
      .flatMap(fe => (fe.role === wanted && fe.host !== leader?.host ? fe.host : []))
      .join();
  const body = JSON.stringify({
    role,
    electable_nodes: hostsOf('FOLLOWER'),
    observer_nodes: hostsOf('OBSERVER'),
    master: (inTouch && leader?.host) || 'unknown',
    is_ready: 'true',
  });
  return { status: 200, type: 'application/json', body };
}

/** MetaBaseAction.java: only registered FEs may ask. */
function forMembers(fe: FrontendProcess, url: URL, from: string): Reply {
  const frontends = fe.replication.state?.frontends ?? [];
  if (!frontends.some(other => addressOf(other.host) === from)) {
    return { status: 400, type: 'text/html', body: 'invalid client host.' };
  }
  const { cluster_id, token, run_mode } = fe.version;
  if (url.pathname === '/version')
    return { status: 200, type: 'text/html', body: fe.metadata.versionText() };
  const folders =
    url.searchParams.get('subdir') === `/${STARMGR}` ? [STARMGR] : imageFolders(fe.release);
  const image = fe.metadata.newestImage(folders);
  if (url.pathname === '/image')
    return { status: 200, type: 'text/html', body: image?.release ?? '' };
  if (url.pathname === '/info') {
    const body = JSON.stringify({
      clusterID: Number(cluster_id),
      imageSeq: image?.index ?? 0,
      editsSeq: 0,
    });
    return { status: 200, type: 'application/json', body };
  }
  if (url.pathname === '/check') {
    const headers = { cluster_id, token, run_mode };
    return { status: 200, type: 'text/html', body: '', headers };
  }
  const { host, port } = Object.fromEntries(url.searchParams) as {
    readonly host?: string;
    readonly port?: string;
  };
  const found = frontends.find(
    other => other.host === host && String(other.edit_log_port) === port,
  );
  const headers =
    found === undefined ? { role: 'UNKNOWN' } : { role: found.role, name: found.name };
  return { status: 200, type: 'text/html', body: '', headers };
}
