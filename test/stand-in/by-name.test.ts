import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { afterAll, beforeAll, expect, it } from 'vitest';
import { openSite, type Site, until } from './machine.ts';

/** FQDN mode. Each test continues from the one before. */
const root = mkdtempSync(join(tmpdir(), 'stand-in-names-'));
let site: Site;

const knows = (...lines: readonly string[]): void =>
  writeFileSync(join(root, 'etc/hosts'), `${lines.join('\n')}\n`);

beforeAll(async () => {
  mkdirSync(join(root, 'etc'));
  site = await openSite(77, '4.1.8', { STARROCKS_ROOT: root });
});
afterAll(async () => {
  await site?.close();
  rmSync(root, { recursive: true });
});

const first = () => site.machine(1);
const hosts = async (statement: string) => (await first().sql(statement)).map(row => row['IP']);

it('a simulated FE in FQDN mode registers under its host name and keeps that name after a restart', async () => {
  knows(`${first().address} db-1.internal db-1`);
  for (const options of [['--host_type', 'FQDN'], []]) {
    first().start('fe', options);
    await until('it is ready', () => first().isReady());
    expect(await hosts('SHOW FRONTENDS')).toEqual(['db-1.internal']);
    expect(first().read('fe/meta/image/ROLE')).toContain('hostType=FQDN\n');
    await first().stop('fe');
  }
});

it.each([
  ['by address', ['--host_type', 'IP'], ['db-1.internal']],
  [
    'with a short name before the registered one',
    ['--host_type', 'FQDN'],
    ['db-1', 'db-1.internal'],
  ],
  ['without a name for its address', ['--host_type', 'FQDN'], []],
])(
  'a simulated FE that is registered by host name exits when started %s',
  async (_what, options, names) => {
    knows(`${first().address} ${names.join(' ')}`);
    const fe = first().start('fe', options);
    expect(await fe.exited).toBe(255);
    expect(fe.output).toContain('current node is not added to the cluster, will exit');
  },
);

it('a simulated BE can be registered under any host name of its address, and is dead under an unknown name', async () => {
  knows(`${first().address} db-1.internal be-1.internal`, '127.9.9.9 other.internal');
  first().start('fe', ['--host_type', 'FQDN']);
  first().start('be');
  await until('it is ready', () => first().isReady());
  const row = async () => (await first().sql('SHOW BACKENDS'))[0];
  await first().sql('ALTER SYSTEM ADD BACKEND "db-1.internal:9050"');
  await until('the BE is alive', async () => (await row())?.['Alive'] === 'true');
  await first().sql('ALTER SYSTEM MODIFY BACKEND HOST "db-1.internal" TO "be-1.internal"');
  expect(await hosts('SHOW BACKENDS')).toEqual(['be-1.internal']);
  await first().sql('ALTER SYSTEM MODIFY BACKEND HOST "be-1.internal" TO "nowhere.internal"');
  await until('it is not found', async () => (await row())?.['Alive'] === 'false');
});
