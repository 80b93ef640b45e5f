import { existsSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import { afterAll, beforeAll, describe, expect, it, vi } from 'vitest';
import { parse, stringify } from 'yaml';
import { shellQuote } from '#compiler/base/shell-words.ts';
import { codeOf, manualPage, shBlock, sidesOf } from '../check/examples.ts';
import { query } from '../faults/ask.ts';
import { type S3Server, startS3 } from '../sandbox/s3.ts';
import { Sandbox } from '../sandbox/sandbox.ts';
import { QUICK_TABLET_REPAIR } from './lab-cluster.ts';
import { BUCKET_KEYS, PASSWORD, typeInTerminal } from './manual-terminal.ts';

/* A person copies the YAML and the commands of the manual's tasks, one after the other, and sees the output that it prints. */

const [IN_MANUAL, IN_SANDBOX] = ['192.168.1.', '127.0.142.'];

const SMALL = { memory: '2G', fe_heap: '512M' };

let sandbox: Sandbox;
let s3: S3Server;
let clusterName = 'analytics';
const repository = (): string => join(sandbox.folder, clusterName);
const bastion = () => sandbox.host(4);
/** The machines of the cluster once its first one is removed. */
const members = () => sandbox.hosts.slice(1, 4);

beforeAll(async () => {
  const place = { network: IN_SANDBOX.slice(0, -1), first: 10, hosts: 5 };
  sandbox = await Sandbox.start({ ...place, version: '4.1.9', env: { STANDIN_TABLES: 'none' } });
  s3 = await startS3({ address: `${IN_SANDBOX}20`, bucket: 'backups', keys: BUCKET_KEYS });
  writeFileSync(
    join(sandbox.folder, '.gitconfig'),
    '[user]\nname = ada\nemail = ada@example.org\n',
  );
});

afterAll(async () => {
  await s3?.stop();
  await sandbox?.stop();
});

const inSandbox = (text: string): string => text.replaceAll(IN_MANUAL, IN_SANDBOX);

function sectionOf(page: string, heading: string): string {
  const sections = inSandbox(manualPage(page)).split(/^## /m);
  return (
    sections.find(one => one.startsWith(heading)) ??
    expect.unreachable(`${page} has no section ${heading}`)
  );
}

/** Returns the block at this index among a section's blocks in that language. */
const blockOf = (section: string, language: string, index: number): string =>
  codeOf(section, language).at(index) ??
  expect.unreachable(`the section has no such ${language} block`);

const isMapping = (value: unknown): value is Record<string, unknown> =>
  value?.constructor === Object;

const merged = (old: unknown, added: unknown): unknown =>
  isMapping(old) && isMapping(added)
    ? {
        ...old,
        ...Object.fromEntries(
          Object.entries(added).map(([key, value]) => [key, merged(old[key], value)]),
        ),
      }
    : added;

/** Merges lines into cluster.yaml. The machines of a sandbox share one disk, so each also gets its own folder. */
function edit(lines: unknown, deletedKeys: readonly string[] = []): void {
  const file = join(repository(), 'cluster.yaml');
  const cluster = merged(parse(readFileSync(file, 'utf8')), lines) as {
    hosts: (string | { address: string })[];
  };
  const hosts = cluster.hosts
    .map(host => (typeof host === 'string' ? { address: host } : host))
    .map(host => ({
      ...host,
      deploy_dir: sandbox.hosts.find(({ address }) => address === host.address)?.deployDir,
    }));
  const kept = Object.entries({ ...cluster, hosts }).filter(([key]) => !deletedKeys.includes(key));
  writeFileSync(file, stringify(Object.fromEntries(kept)));
}

/** Types commands into a terminal, and returns what it shows. */
function type(commands: string, { cwd = repository(), exitCode = 0 } = {}): Promise<string> {
  const env = {
    HOME: sandbox.folder,
    SSH_PRIVATE_KEY: sandbox.privateKey,
    BACKUP_ACCESS_KEY: BUCKET_KEYS.access_key,
    BACKUP_SECRET_KEY: BUCKET_KEYS.secret_key,
  };
  return typeInTerminal(commands, { cwd, env, exitCode });
}

/** Leaves out what differs between runs: colours, line breaks, fingerprints, dates and durations. */
const comparable = (screen: string): string =>
  stripVTControlCharacters(screen)
    .replace(/\s+/g, ' ')
    .replace(/SHA256:\S+|\d{8}T\d{6}Z|\d{4}-\d\d-\d\d \d\d:\d\d|[\d.]+ (s|min)\b/g, '*')
    .trim();

/**
 * Does what a section shows before its output, expects each part of that output, and returns the screen.
 * @param own the values that a person puts in the place of the example's
 */
async function follow(
  page: string,
  heading: string,
  { own = {}, exitCode = 0 } = {},
): Promise<string> {
  const section = sectionOf(page, heading);
  const task = section.slice(0, section.indexOf('```text'));
  const lines = [...codeOf(task, 'yaml'), ...codeOf(task, 'diff').flatMap(sidesOf)].at(-1);
  const deletedKeys =
    codeOf(task, 'diff')
      .at(-1)
      ?.match(/(?<=^-)\w+(?=:)/gm) ?? [];
  if (lines !== undefined)
    edit(
      merged(parse(lines), own),
      deletedKeys.filter(key => !(key in parse(lines))),
    );
  const screen = await type(blockOf(task, 'sh', -1), { exitCode });
  const seen = comparable(screen);
  const printed = blockOf(section, 'text', 0);
  // After an answer, the terminal also gets a live view that is erased again.
  const parts = printed.split(/…|(?<=\] y|:)\n/).map(comparable);
  expect(
    parts.filter(part => !seen.includes(part)),
    seen,
  ).toEqual([]);
  return stripVTControlCharacters(screen).replaceAll('\r', '');
}

const sql = (statement: string, password = PASSWORD) =>
  query(sandbox.host(1).address, statement, { password, limitMs: 30_000 });

const column = async (statement: string, name: string) =>
  (await sql(statement)).map(row => row[name]).toSorted();

describe('a cluster on one machine', () => {
  const growing = (): string => sectionOf('machines.md', 'From one machine to three');
  const safe = (): string => comparable(blockOf(growing(), 'text', -1));
  const status = async (): Promise<string> => comparable(await type('npm run status || :'));
  const run = (statements: string) =>
    type(`printf %s ${shellQuote(statements)} | STARROCKS_PASSWORD=${PASSWORD} npm run sql`);

  beforeAll(async () => {
    clusterName = 'dev';
    const first = sandbox.host(0);
    await type(
      `npx --allow-git=all github:OWNER/starrocks-ha init dev --data /data --hosts ${first.address} --ssh-user root --ssh-port ${first.sshPort} --yes`,
      { cwd: sandbox.folder },
    );
    const example = parse(blockOf(sectionOf('cluster-yaml.md', 'One machine'), 'yaml', 0));
    edit(merged(example, { defaults: { resources: SMALL, fe_conf: QUICK_TABLET_REPAIR } }));
    await type('npm run deploy');
    await run(`CREATE DATABASE shop;
      CREATE TABLE shop.items (id BIGINT) DISTRIBUTED BY HASH (id) BUCKETS 2 PROPERTIES ("colocate_with" = "sales");
      CREATE TABLE shop.notes (id BIGINT) DISTRIBUTED BY HASH (id) BUCKETS 2;`);
  });

  afterAll(async () => {
    clusterName = 'analytics';
    for (const host of sandbox.hosts) await host.wipe();
  });

  it('grows to three machines, and is not called safe while a colocated table has one replica', async () => {
    await follow('machines.md', 'From one machine to three', { exitCode: 2 });
    expect(await status()).not.toContain(safe());
  });

  it('is called safe after the printed statements', async () => {
    const [now = '', later = ''] = blockOf(growing(), 'text', 0).split(/^(?=-- Wait)/m);
    await run(now);
    await vi.waitFor(async () => expect(await status()).toContain(safe()), {
      timeout: 120_000,
      interval: 2000,
    });
    await run(later);
    expect(await status()).toContain(safe());
  });
});

it('after `init --yes`, a deploy needs a password, or a line that does without one', async () => {
  const init = inSandbox(shBlock('ssh.md', '--ssh-user ubuntu')).replace('ubuntu', 'root');
  await type(`${init.trim()} --ssh-port ${bastion().sshPort} --version 4.1.9 --yes`, {
    cwd: sandbox.folder,
  });
  edit({ defaults: { resources: SMALL } });
  expect(await type('npm run compile && npm run deploy </dev/null', { exitCode: 1 })).toContain(
    'E_PASSWORD_MISSING',
  );

  edit({ starrocks: { password: false } });
  expect(await type('npm run deploy')).toContain('root has no password');
  expect(await type('npm run doctor | cat')).toMatch(/warn.*password of root/i);
});

it('an import into an empty folder gives a repository that compiles', async () => {
  const cwd = join(sandbox.folder, 'empty');
  mkdirSync(cwd);
  const commands = inSandbox(shBlock('import.md', 'mkdir analytics'));
  const seen = await type(
    `${commands.replace('--ssh-user', `--ssh-port ${bastion().sshPort} $&`)}npm run compile`,
    {
      cwd,
    },
  );
  expect(seen).toMatch(/`init` in its folder.*npm run repair -- adopt/s);
});

it('a deploy goes through a bastion', async () => {
  const own = {
    defaults: { ssh: { bastion: { host: bastion().address, port: bastion().sshPort } } },
  };
  await follow('ssh.md', 'Connect through a bastion', { own });
  expect(bastion().connections).toBeGreaterThan(1);
});

it('root gets a password', async () => {
  const seen = await follow('passwords.md', 'Give root a password', {
    own: { starrocks: { version: '4.1.9' } },
  });
  expect(comparable(seen)).not.toContain('anyone who reaches');
  await expect(sql('SELECT 1', '')).rejects.toThrow('Access denied');
});

it('a setting changes', async () => {
  await follow('settings.md', 'Change a setting');
  expect(await column("ADMIN SHOW FRONTEND CONFIG LIKE 'qe_slow_log_ms'", 'Value')).toEqual([
    '3000',
  ]);
});

it.each([
  ['an upgrade', '4.1.10', () => follow('upgrade.md', 'Rolling upgrade')],
  ['a rollback', '4.1.9', () => follow('upgrade.md', 'Roll back')],
])('%s ends with all FEs on %s', async (_what, release, change) => {
  await change();
  expect(await column('SHOW FRONTENDS', 'Version')).toEqual(
    Array(3).fill(expect.stringContaining(release)),
  );
});

it('a table is backed up, and comes back with the rows of the backup', async () => {
  await sql('CREATE DATABASE sales');
  await sql('CREATE TABLE sales.orders (id BIGINT)');
  await sql('INSERT INTO sales.orders VALUES (7)');
  await follow('backup.md', 'Set up backups', {
    own: { backup: { properties: { 'aws.s3.endpoint': s3.endpoint } } },
  });
  await sql('INSERT INTO sales.orders VALUES (8)');
  await follow('restore.md', 'Restore a table');
  expect(
    await column('SELECT COUNT(DISTINCT id) AS found FROM sales.orders WHERE id <= 99', 'found'),
  ).toEqual(['1']);
});

it('a BE is added without a warning of the compiler', async () => {
  expect(await follow('machines.md', 'Add a BE')).not.toContain('W_');
  expect(await sql('SHOW BACKENDS')).toHaveLength(4);
});

it('the first machine is removed', async () => {
  await follow('machines.md', 'Remove the first machine');
  const staying = members().map(({ address }) => address);
  expect([await column('SHOW FRONTENDS', 'IP'), await column('SHOW BACKENDS', 'IP')]).toEqual([
    staying,
    staying,
  ]);
});

it('`status` finds a BE that somebody has stopped', async () => {
  await sandbox.host(2).run('docker stop starrocks-be');
  await follow('troubleshooting.md', 'Find the cause', { exitCode: 1 });
});

it('without this program, a setting changes by hand, and the cluster returns from a power loss with its rows', async () => {
  await follow('leave.md', 'Stop using this program');
  const host = sandbox.host(1);
  const commands = shBlock('leave.md', 'docker restart');
  const changed = await host.run(
    `set -e\n${commands.replace('/opt/starrocks-ha', host.deployDir)}`,
  );
  expect(changed.code, changed.stderr).toBe(0);
  const setting = () => column("ADMIN SHOW FRONTEND CONFIG LIKE 'qe_slow_log_ms'", 'Value');
  await expect.poll(setting, { timeout: 60_000 }).toEqual(['8000']);

  for (const one of members()) await one.kill();
  for (const one of members()) await one.boot();
  await expect
    .poll(() => column('SHOW BACKENDS', 'Alive'), { timeout: 60_000 })
    .toEqual(['true', 'true', 'true']);
  const rows = () =>
    column('SELECT COUNT(DISTINCT id) AS found FROM sales.orders WHERE id <= 99', 'found');
  await expect.poll(rows, { timeout: 60_000 }).toEqual(['1']);
});

it("the commands of `destroy` remove the containers and the data, and spare a stranger's file", async () => {
  const notes = join(sandbox.host(1).deployDir, 'notes.txt');
  writeFileSync(notes, 'mine');
  const screen = await follow('leave.md', 'Delete a cluster');
  // The sandbox needs no SSH client, so each machine gets what `ssh` would send it.
  const sent = [...screen.matchAll(/^ssh .*'root@(\S+)' (sh -e <<'END'\n[\s\S]*?\nEND\n)/gm)];
  expect(sent.map(([, address]) => address)).toEqual(members().map(({ address }) => address));
  const results = await Promise.all(
    members().map((host, index) => host.run(sent[index]?.[2] ?? '')),
  );
  // The test before has changed fe.conf by hand.
  const kept = [join(sandbox.host(1).deployDir, 'conf'), notes].map(path => `This stays: ${path}`);
  expect(
    results.map(one => ({ ...one, stdout: one.stdout.split('\n').filter(Boolean).sort() })),
  ).toEqual([
    { code: 0, stdout: kept, stderr: '' },
    { code: 0, stdout: [], stderr: '' },
    { code: 0, stdout: [], stderr: '' },
  ]);
  expect(members().flatMap(host => host.engine.containers)).toEqual([]);
  expect(members().map(host => existsSync(host.deployDir))).toEqual([true, false, false]);
});
