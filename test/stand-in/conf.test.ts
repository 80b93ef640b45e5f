import { execFileSync } from 'node:child_process';
import { appendFileSync } from 'node:fs';
import { connect } from 'node:net';
import type { Duplex } from 'node:stream';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { logInToFe } from '#deploy/remote/starrocks/session/login.ts';
import { bootstrap, leaderOf, type Machine, openSite, type Site, until } from './machine.ts';

let site: Site;
let one: Machine;
let block = 170;
beforeEach(async () => {
  site = await openSite(block++, '4.2.0');
  one = site.machine(1);
});
afterEach(() => site.close());

const feConf = (machine: Machine, line: string): void =>
  appendFileSync(machine.path('fe/conf/fe.conf'), `${line}\n`);

it('a simulated FE exits if a numeric key of fe.conf has a value that is not a number', async () => {
  feConf(one, 'heartbeat_timeout_second = 5s');
  const fe = one.startFe();
  expect(await fe.exited).toBe(255);
  expect(fe.output).toContain('NumberFormatException: For input string: "5s"');
});

it('a simulated FE with ssl_force_secure_transport refuses plain-text clients on 3.5, but not on 3.4', async () => {
  const answers: string[] = [];
  for (const release of ['3.4.10', '3.5.12']) {
    await one.install(release);
    feConf(one, 'ssl_force_secure_transport = true');
    one.startFe();
    await until('it is ready', () => one.isReady());
    answers.push(await one.refusal('SELECT 1'));
    await one.kill('fe');
  }
  expect(answers).toEqual([
    'it succeeded',
    'ERROR 5205 (HY000): Connections using insecure transport are prohibited',
  ]);
});

it("a simulated FE with a keystore accepts a TLS login from the deploy's SQL client", async () => {
  const keystore = one.path('fe/conf/keystore.p12');
  const script = `openssl req -x509 -newkey rsa:2048 -nodes -subj /CN=fe -keyout "$1.key" -out "$1.pem" 2>/dev/null
    openssl pkcs12 -export -inkey "$1.key" -in "$1.pem" -out "$1" -passout pass:changeit`;
  execFileSync('sh', ['-c', script, 'sh', keystore]);
  feConf(
    one,
    `ssl_force_secure_transport = true\nssl_keystore_location = ${keystore}\nssl_keystore_password = changeit`,
  );
  one.startFe();
  await until('it is ready', () => one.isReady());
  expect(await one.refusal('SELECT 1')).toContain('ERROR 5205');
  const dial = (): Promise<Duplex> =>
    new Promise((resolve, reject) => {
      const socket = connect(9030, one.address, () => resolve(socket)).once('error', reject);
    });
  const { sql } = await logInToFe({
    connect: dial,
    user: 'root',
    password: null,
    timeoutMs: 20_000,
  });
  expect((await sql.query('SHOW FRONTENDS')).map(row => row['IP'])).toEqual([one.address]);
  sql.close();
});

it('a simulated FE with enable_http_auth demands a login for health checks, and followers can still join', async () => {
  for (const number of [1, 2]) feConf(site.machine(number), 'enable_http_auth = true');
  one.startFe();
  const status = async (headers = {}) =>
    (await fetch(`http://${one.address}:8030/api/bootstrap`, { headers }).catch(() => null))
      ?.status;
  await until('it answers', async () => (await status()) === 401);
  expect(await status({ authorization: `Basic ${btoa('root:')}` })).toBe(200);
  expect(await status({ authorization: `Basic ${btoa('root:wrong')}` })).toBe(401);
  const two = site.machine(2);
  await one.sql(`ALTER SYSTEM ADD FOLLOWER "${two.editLog}"`);
  two.startFe(one);
  await until('the follower is alive', async () => (await one.frontend(two))?.['Alive'] === 'true');
});

it('a simulated leader hands over and exits with 0 on SIGUSR1, if enough followers are left', async () => {
  await bootstrap(site, 3);
  const all = [1, 2, 3].map(number => site.machine(number));
  await until('all are alive', async () =>
    (await one.sql('SHOW FRONTENDS')).every(row => row['Alive'] === 'true'),
  );
  one.signal('fe', 'SIGUSR1');
  const next = await until('another one leads', async () => {
    const leader = await leaderOf(site.machine(2), all);
    return leader === one ? null : leader;
  });
  expect(await one.ended('fe')).toBe(0);
  await until('its end is known', async () => (await next.frontend(one))?.['Alive'] === 'false');
  const last = all.find(machine => machine !== one && machine !== next);
  last?.signal('fe', 'SIGUSR1');
  expect(await last?.ended('fe')).toBe(255);
});
