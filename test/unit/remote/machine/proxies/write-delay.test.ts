import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, it, onTestFinished, vi } from 'vitest';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { ProxyWriteDelay } from '#deploy/remote/machine/proxies/write-delay.ts';

/** A machine in a folder of this one, whose proxy has this configuration. */
function machine(address: string, config = 'lua-load delay-writes.lua') {
  const deploy_dir = mkdtempSync(join(tmpdir(), "starrocks-ha it's-"));
  onTestFinished(() => rmSync(deploy_dir, { recursive: true }));
  const folder = join(deploy_dir, 'conf/haproxy');
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, 'haproxy.cfg'), config);
  return { host: { address, deploy_dir } as CompiledHost, folder };
}

const exec = async (_: CompiledHost, command: string) => {
  const { status, stdout, stderr } = spawnSync('sh', ['-c', command], { encoding: 'utf8' });
  return { exitCode: status, stdout, stderr };
};

it('a delay names its tables whatever their characters, ends by itself within 20 s, and leaves no file', async () => {
  const { host, folder } = machine('10.0.0.1');
  const delay = new ProxyWriteDelay({ exec });
  await delay.set([host], [{ database: "a/'b", table: '$(c)\nd' }, { database: 'logs' }]);

  const [first = '', ...tables] = readFileSync(join(folder, 'delay'), 'utf8').split('\n');
  expect(tables).toEqual(["a%2F'b/%24(c)%0Ad", 'logs/', '']);
  expect(first).toMatch(/^\d+ tables$/);
  expect(Number.parseInt(first, 10) - Date.now() / 1000).toBeCloseTo(20, -1);

  await delay.end();
  expect([readdirSync(folder), delay.failures.size]).toEqual([['haproxy.cfg'], 0]);
});

it('a delay is renewed until its end, and no longer', async () => {
  vi.useFakeTimers({ toFake: ['setInterval', 'clearInterval'] });
  onTestFinished(() => void vi.useRealTimers());
  const { host, folder } = machine('10.0.0.1');
  const delay = new ProxyWriteDelay({ exec });
  expect(await delay.set([host], 'writes')).toBe(true);

  rmSync(join(folder, 'delay'));
  await vi.advanceTimersByTimeAsync(5000);
  expect(readFileSync(join(folder, 'delay'), 'utf8')).toMatch(/^\d+ writes\n$/);

  await delay.end();
  await vi.advanceTimersByTimeAsync(60_000);
  expect(readdirSync(folder)).toEqual(['haproxy.cfg']);
});

it('a proxy of an earlier version is named, and the others still delay', async () => {
  const [earlier, current] = [machine('10.0.0.1', 'global'), machine('10.0.0.2')];
  const delay = new ProxyWriteDelay({ exec });
  expect(await delay.set([earlier.host, current.host], 'loads')).toBe(false);

  expect([...delay.failures]).toEqual([['10.0.0.1', expect.stringContaining('earlier version')]]);
  expect(readdirSync(current.folder)).toContain('delay');
  await delay.end();
});

it('a machine that has stopped answering prolongs no delay at the others', async () => {
  const [silent, healthy] = [machine('10.0.0.1'), machine('10.0.0.2')];
  const timeout = () => Promise.reject(new Error('no answer'));
  const silence = vi.fn(() => new Promise<never>(() => undefined)).mockImplementationOnce(timeout);
  const delay = new ProxyWriteDelay({
    exec: (host, command) => (host === silent.host ? silence() : exec(host, command)),
  });

  await delay.set([silent.host, healthy.host], 'loads');
  expect(await delay.set([silent.host, healthy.host], 'writes')).toBe(false);
  expect(readFileSync(join(healthy.folder, 'delay'), 'utf8')).toMatch(/^\d+ writes\n$/);

  await delay.end();
  expect(readdirSync(healthy.folder)).toEqual(['haproxy.cfg']);
});
