import { type ChildProcess, spawn, spawnSync } from 'node:child_process';
import { once } from 'node:events';
import { existsSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { createServer, get, type Server } from 'node:http';
import { connect } from 'node:net';
import { tmpdir } from 'node:os';
import { basename, join } from 'node:path';
import { text } from 'node:stream/consumers';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { proxyFiles } from '#compiler/clients/proxy.ts';
import { killGroup } from '../sandbox/docker/container.ts';
import { cluster, host } from '../unit/compiler/back/sample.ts';

/** Real HAProxy with the compiled files, before web servers that play FEs. */
const at = (last: number): string => `127.0.93.${last}`;
const PROXY = at(100);
const ALONE = ['--mount', '--map-root-user'];
const canRun = spawnSync('unshare', [...ALONE, 'haproxy', '-v']).status === 0 || process.env['LAB'] === 'required';

let folder: string;
let proxy: ChildProcess;
const servers: Server[] = [];

beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-haproxy-'));
});

afterEach(async () => {
  const ended = once(proxy, 'close');
  killGroup(proxy.pid ?? Number.NaN);
  await ended;
  for (const server of servers.splice(0)) server.close().closeAllConnections();
  rmSync(folder, { recursive: true });
});

/** @param showHa what the FE says of the leader, and after how many milliseconds */
async function startFe(address: string, { master = 'db-1', ms = 0 } = {}): Promise<void> {
  const server = createServer(({ url = '' }, response) => {
    if (url.includes('SHOW_HA')) setTimeout(() => response.end(JSON.stringify({ master })), ms).unref();
    else response.setHeader('connection', 'close').end(address);
  });
  servers.push(server);
  await once(server.listen(8030, address), 'listening');
}

const knowNames = (lines: string): void => writeFileSync(join(folder, 'hosts'), lines);

/** The proxy knows no names but those of `knowNames`. */
function startProxy(frontends: readonly string[], names = ''): void {
  const own = host(PROXY, { proxy: { address: null, port: 3306, http_port: 8080, hosts: [PROXY] } });
  for (const file of proxyFiles(cluster({ hosts: frontends.map(address => host(address)) }), own))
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
  return rows.flatMap(([backend, name = '', ...rest]) => (backend === 'mysql' && rest.includes('DRAIN') ? [name] : []));
}

const servedBy = (): Promise<string> =>
  once(get({ host: PROXY, port: 8080, agent: false }), 'response').then(
    ([response]) => text(response),
    () => 'nobody',
  );

const PATIENT = { timeout: 60_000, interval: 200 };

describe.skipIf(!canRun)('HAProxy', () => {
  it('drains an FE without a leader, and none that is only slow to name its leader', async () => {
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
});
