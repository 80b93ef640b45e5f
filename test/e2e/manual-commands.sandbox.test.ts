import { randomBytes } from 'node:crypto';
import { appendFileSync, mkdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { stripVTControlCharacters } from 'node:util';
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest';
import { codeOf, manualPage, shBlock } from '../check/examples.ts';
import { query } from '../faults/ask.ts';
import { type S3Server, startS3 } from '../sandbox/s3.ts';
import { Sandbox, type SandboxHost } from '../sandbox/sandbox.ts';
import { BUCKET_KEYS, PASSWORD, typeInTerminal } from './manual-terminal.ts';

/* A person pastes those blocks of the manual that the story `manual` leaves out, because no output follows them. */

const EMPTY_STARROCKS = { env: { STANDIN_TABLES: 'none' } };
const NETWORK = '127.0.143';
const COUNT_ORDERS = 'SELECT COUNT(DISTINCT id) AS found FROM sales.orders WHERE id <= 99';

let sandbox: Sandbox;
let s3: S3Server;
const inRepository = (...names: string[]): string => join(sandbox.folder, 'analytics', ...names);

beforeAll(async () => {
  sandbox = await Sandbox.start({ network: NETWORK, first: 10, hosts: 3, ...EMPTY_STARROCKS });
  s3 = await startS3({ address: `${NETWORK}.20`, bucket: 'backups', keys: BUCKET_KEYS });
  writeFileSync(
    join(sandbox.folder, '.gitconfig'),
    '[user]\nname = ada\nemail = ada@example.org\n',
  );
  mkdirSync(inRepository());
  writeFileSync(
    inRepository('cluster.yaml'),
    sandbox.clusterYaml().replace(/^cluster: .*/m, 'cluster: production'),
  );
});

afterAll(async () => {
  await s3?.stop();
  await sandbox?.stop();
});

/** Stops at the first line that fails, and returns the screen as one line. */
async function paste(
  commands: string,
  { cwd = inRepository(), exitCode = 0, key = sandbox.privateKey } = {},
): Promise<string> {
  const own = commands
    .replace(/(192\.168\.1|10\.0\.0)\./g, `${NETWORK}.`)
    .replace('ACCESS_KEY=…', `ACCESS_KEY=${BUCKET_KEYS.access_key}`)
    .replace('SECRET_KEY=…', `SECRET_KEY=${BUCKET_KEYS.secret_key}`)
    .replace(/read -rs \w+/, `$& <<<${PASSWORD}`);
  const env = { HOME: sandbox.folder, SSH_PRIVATE_KEY: key, RESTORE_ENDPOINT: s3.endpoint };
  // `set -e` alone overlooks a failure before `&&`.
  const screen = await typeInTerminal(own.trim().replaceAll('\n', ' &&\n'), { cwd, env, exitCode });
  return stripVTControlCharacters(screen).replace(/\s+/g, ' ');
}

const sql = (statement: string) => query(sandbox.host(2).address, statement, { limitMs: 30_000 });

/** Returns the nodes that the commands have started again. */
async function restartedBy(commands: string): Promise<string[]> {
  const nodes = sandbox.hosts.flatMap((host, index) =>
    ['fe', 'be'].map(kind => ({ host, kind, name: `${kind}${index}` })),
  );
  const starts = () =>
    Promise.all(
      nodes.map(
        async ({ host, kind }) =>
          JSON.parse((await host.run(`docker inspect starrocks-${kind}`)).stdout)[0].State
            .StartedAt,
      ),
    );
  const before = await starts();
  await paste(commands);
  const after = await starts();
  return nodes.filter((_, index) => before[index] !== after[index]).map(({ name }) => name);
}

const ALL_NODES = ['fe0', 'be0', 'fe1', 'be1', 'fe2', 'be2'];

it('a folder with a cluster.yaml becomes a cluster', async () => {
  await paste(shBlock('cluster-yaml.md', 'init .'));
  await paste(shBlock('cluster-yaml.md', '--check'));
  await paste(shBlock('prepare-machines.md', 'doctor'));
  await paste(shBlock('machines.md', 'doctor --fix'));
  await paste('starrocks-ha deploy');
  expect(await sql('SHOW BACKENDS')).toHaveLength(3);
});

it('further deploys, and an adoption of its own containers, restart nothing', async () => {
  expect(
    await restartedBy(shBlock('deploy.md', 'starrocks-ha plan') + shBlock('import.md', 'adopt')),
  ).toEqual([]);
});

it('production is deployed by its name', async () => {
  expect(await paste(shBlock('several-clusters.md', '--cluster production'))).toContain(
    '3 FEs and 3 BEs',
  );
});

it('a statement and a script reach the cluster', async () => {
  const script =
    'CREATE DATABASE sales; CREATE TABLE sales.orders (id BIGINT); INSERT INTO sales.orders VALUES (7);';
  writeFileSync(inRepository('script.sql'), script);
  expect(await paste(shBlock('commands.md', 'script.sql'))).toContain('LastHeartbeat');
  expect(await sql(COUNT_ORDERS)).toEqual([{ found: '1' }]);
});

it('the state and the logs are shown, until Ctrl-C', async () => {
  expect(await paste(shBlock('json.md', 'status --json'))).toContain('"outcome": "converged"');
  const logs = shBlock('troubleshooting.md', '--follow').replace(
    /.*--follow.*/,
    'timeout -s INT 10 $& </dev/null',
  );
  expect(await paste(logs, { exitCode: 124 })).toContain('starrocks-be');
});

it.each(['status', 'diagnose', 'doctor', 'history'])('`%s` takes other timeouts', async command => {
  await paste(`starrocks-ha ${command} --timeouts query=120`);
});

it('the search for slow queries shows them, and no other queries', async () => {
  const now = new Date().toISOString().replace('T', ' ');
  appendFileSync(
    join(sandbox.host(1).deployDir, 'log/fe/fe.audit.log'),
    `${now} [query] |Stmt=SELECT 'hare'\n${now} [slow_query] |Stmt=SELECT 'snail'\n`,
  );
  const screen = await paste(shBlock('monitoring.md', 'slow_query'));
  expect(screen).toContain('snail');
  expect(screen).not.toContain("'hare'");
});

it('the restarts take the nodes that they name', async () => {
  expect(await restartedBy(shBlock('repair.md', 'it hangs'))).toEqual(['be1']);
  expect(await restartedBy(shBlock('be-restarts.md', 'a test'))).toEqual(['be0', 'be1', 'be2']);
});

/** The machines of a sandbox share this computer's folders, so each keeps such files in its home. */
const inHomes = (commands: string): string =>
  commands.replace(/\/srv\/jars|\/etc\/starrocks/g, '~/files');
const fileOn = (host: SandboxHost, name: string): string =>
  join(sandbox.folder, 'hosts', host.address, 'files', name);

it('a driver reaches all machines, byte for byte', async () => {
  const driver = randomBytes(300_000);
  writeFileSync(inRepository('driver.jar'), driver);
  await paste(`${inHomes(shBlock('containers.md', 'driver.jar'))}rm driver.jar`);
  expect(
    sandbox.hosts.map(host => readFileSync(fileOn(host, 'driver.jar')).equals(driver)),
  ).toEqual([true, true, true]);
});

it('a changed keystore is a warning, until the renewal has restarted the FEs', async () => {
  const host = sandbox.host(2);
  const keystore = fileOn(host, 'keystore.p12');
  const entry = `address: ${host.address},`;
  const yaml = readFileSync(inRepository('cluster.yaml'), 'utf8');
  writeFileSync(keystore, 'first');
  writeFileSync(
    inRepository('cluster.yaml'),
    yaml.replace(entry, `${entry} fe_files: { keystore.p12: ${keystore} },`),
  );
  await paste('starrocks-ha deploy');

  writeFileSync(keystore, 'second');
  expect(await paste('starrocks-ha status')).toContain('changed after the start of starrocks-fe');
  expect(await restartedBy('starrocks-ha deploy')).toEqual([]);

  const renewal = `printf renewed >keystore.p12\n${inHomes(shBlock('settings.md', 'keystore.p12'))}rm keystore.p12`;
  expect(await restartedBy(renewal)).toEqual(['fe0', 'fe1', 'fe2']);
  expect(readFileSync(keystore, 'utf8')).toBe('renewed');
  expect(await paste('starrocks-ha status')).not.toContain('changed after');
});

it('a drill restarts all nodes', async () => {
  expect(await restartedBy(shBlock('restarts.md', '--check-writes'))).toEqual(ALL_NODES);
});

it('so does the installed command', async () => {
  // The story `install` runs the first line.
  expect(
    await restartedBy(shBlock('commands.md', '--dry-run').replace(/^npm install .*/, '')),
  ).toEqual(ALL_NODES);
});

it('two machines reboot, and an FE rejoins', async () => {
  // The machines of a sandbox share the packages of this computer.
  expect(await restartedBy(shBlock('repair.md', 'reboot').replaceAll('apt-get', 'echo'))).toEqual(
    ALL_NODES.slice(2),
  );
  await sandbox.host(2).run('docker stop starrocks-fe');
  expect(await restartedBy(shBlock('repair.md', 'rejoin'))).toEqual(['fe2']);
});

it('a rack of one machine stops and starts', async () => {
  const commands = shBlock('be-restarts.md', 'stop').replaceAll(
    '10.0.3.1,10.0.3.2',
    sandbox.host(1).address,
  );
  expect(await restartedBy(commands)).toEqual(['be0', 'fe1', 'be1', 'be2']);
});

it('a machine goes down for maintenance', async () => {
  const commands = `${shBlock('machines.md', 'new mainboard')}starrocks-ha start --reason done`;
  expect(await restartedBy(commands)).toEqual(['fe2', 'be2']);
});

it('a backup is listed', async () => {
  const properties = { 'aws.s3.endpoint': s3.endpoint };
  const secrets = {
    'aws.s3.access_key': 'BACKUP_ACCESS_KEY',
    'aws.s3.secret_key': 'BACKUP_SECRET_KEY',
  };
  const backup = { location: 's3://backups/starrocks', properties, secrets };
  appendFileSync(inRepository('cluster.yaml'), `backup: ${JSON.stringify(backup)}\n`);
  const commands = [
    shBlock('backup.md', 'export'),
    shBlock('backup.md', 'git commit'),
    shBlock('json.md', '--list'),
  ];
  expect(await paste(commands.join(''))).toContain('"orders"');
});

it('the commands of the timers make a backup and report a stopped BE, without a terminal', async () => {
  const files = codeOf(manualPage('schedules.md'), 'ini').join('');
  const [, command = 'false'] = /^ExecStart=(.* %i)$/m.exec(files) ?? [];
  const secrets = files
    .match(/^BACKUP_.*/gm)
    ?.join(' ')
    .replaceAll("'", '');
  const [backup = 'false', drift = 'false'] = [...files.matchAll(/@(\w+)\.timer/g)].map(
    ([, instance = '']) =>
      `set -o pipefail\n${secrets} ${command.replace('%i', instance)} </dev/null 2>&1 | cat`,
  );
  expect(await paste(backup)).toContain('backed up 1 database');
  await paste(drift);
  await sandbox.host(1).run('docker stop starrocks-be');
  await paste(drift, { exitCode: 2 });
  await paste('git revert --no-edit HEAD\nstarrocks-ha start --reason done');
});

it('a password is exported without appearing on the screen', async () => {
  const check = `test "$(printenv STARROCKS_PASSWORD)" = ${PASSWORD}`;
  expect(await paste(shBlock('passwords.md', 'export STARROCKS_PASSWORD') + check)).not.toContain(
    PASSWORD,
  );
});

it('a branch resolves its conflicts in generated/ with one compile', async () => {
  const change = (edit: string) =>
    `sed -i '${edit}' cluster.yaml\nstarrocks-ha compile\ngit commit -qam edit\n`;
  await paste(
    `git clone -q . ../main\ngit clone -q ../main ../branch\ncd ../main\n${change('$a default_replication_num: 2')}`,
  );
  const cwd = inRepository('../branch');
  await paste(change('/^starrocks:/s/[0-9]*\\.[0-9]*\\.[0-9]*/4.1.7/'), { cwd });
  const commands = shBlock('pull-requests.md', 'git merge').replace('\n', '; ');
  expect(
    await paste(`${commands}starrocks-ha compile --check\ngit diff --quiet HEAD`, { cwd }),
  ).toContain('CONFLICT');
});

it("other tools' files are imported", async () => {
  const cwd = inRepository('../branch');
  for (const [index, { address }] of sandbox.hosts.entries()) {
    mkdirSync(join(cwd, `host${index + 1}`));
    writeFileSync(
      join(cwd, `host${index + 1}/app.env`),
      readFileSync(inRepository('generated/hosts', address, 'app.env')),
    );
  }
  writeFileSync(
    join(cwd, 'topology.yaml'),
    `fe_servers: [{ host: ${NETWORK}.30 }]\nbe_servers: [{ host: ${NETWORK}.30 }]\n`,
  );
  await paste(shBlock('import.md', 'topology.yaml'), { cwd });
  expect(readFileSync(join(cwd, 'cluster.yaml'), 'utf8')).toContain(`master_host: ${NETWORK}.30`);
});

it('an update brings a missing page of the manual, and is committed', async () => {
  const page = '.github/actions/deploy/docs/update.md';
  await paste(`git rm -q ${page}\ngit commit -qm 'Lose a page'`);
  await paste(shBlock('update.md', 'git add').replace('\n', ` '${process.cwd()}'\n`));
  expect(await paste('git show --name-only | cat')).toContain(page);
});

it('the status fails while a machine is dead', async () => {
  await sandbox.host(0).kill();
  expect(await paste(shBlock('on-call.md', 'status'), { exitCode: 1 })).toContain('2 of 3');
});

it('the last FE recovers the cluster', async () => {
  await sandbox.host(1).kill();
  await expect
    .poll(() => paste('starrocks-ha plan || :'), { timeout: 120_000 })
    .toContain('recover');
  expect(await paste(shBlock('disaster-recovery.md', 'has burnt'), { exitCode: 1 })).toContain(
    'the outage goes on',
  );
  expect(await sql('SHOW FRONTENDS')).toMatchObject([
    { IP: sandbox.host(2).address, Role: 'LEADER' },
  ]);
});

it('a second cluster is deployed by its name, and restores the backup of the first', async () => {
  const staging = await Sandbox.start({
    network: NETWORK,
    first: 40,
    hosts: 1,
    ...EMPTY_STARROCKS,
  });
  onTestFinished(() => staging.stop());
  const host = staging.host(0);
  const answers = `--hosts ${host.address} --ssh-user root --ssh-port ${host.sshPort} --data ${host.deployDir} --yes`;
  await paste(`${shBlock('several-clusters.md', 'init').trim()} ${answers}`, {
    key: staging.privateKey,
  });
  await paste(shBlock('several-clusters.md', 'read -rs'), { key: staging.privateKey });
  await paste(shBlock('several-clusters.md', 'status --cluster staging'), {
    key: staging.privateKey,
  });
  const inStaging = { cwd: inRepository('clusters/staging'), key: staging.privateKey, exitCode: 2 };
  expect(await paste(shBlock('restore.md', 'RESTORE_ACCESS_KEY'), inStaging)).toContain(
    'got fewer replicas',
  );
  expect(await query(host.address, COUNT_ORDERS, { password: PASSWORD, limitMs: 30_000 })).toEqual([
    { found: '1' },
  ]);
});
