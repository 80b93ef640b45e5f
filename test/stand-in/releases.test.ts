import { appendFileSync, readdirSync, readFileSync } from 'node:fs';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { bootstrap, type Machine, openSite, type Site, until, untilAlive } from './machine.ts';
import { knowsOperation, newOperation } from './releases.ts';

let site: Site;
let one: Machine;
let two: Machine;
let block = 147;

/** Restarts the FE with another release on the same metadata. */
async function runs(release: string): Promise<void> {
  await one.stop('fe');
  await one.install(release);
  one.startFe();
  await until('it is ready', () => one.isReady());
}

const images = (folder: string): readonly string[] =>
  readdirSync(one.path('fe/meta/image', folder)).filter(name => name.startsWith('image.'));

/** Asks for an image, and waits until the newest ones are in these places. */
async function expectImages(
  places: (made: string) => readonly (readonly string[])[],
): Promise<string> {
  const before = new Set([...images(''), ...images('v2')]);
  await one.sql('ALTER SYSTEM CREATE IMAGE');
  const made = await until('there is a new image', () =>
    [...images(''), ...images('v2')].find(name => !before.has(name)),
  );
  await expect.poll(() => [images(''), images('v2')], { timeout: 10_000 }).toEqual(places(made));
  return made;
}

it.each(['3.4.10 3.5.0', '3.5.20 4.0.0', '4.0.16 4.1.0', '4.1.9 4.2.0'])(
  'each simulated StarRocks series writes a journal operation that the previous series does not know: %s',
  neighbours => {
    const [older = '', newer = ''] = neighbours.split(' ');
    const written = newOperation(newer) ?? 0;
    expect([knowsOperation(older, written), knowsOperation(newer, written)]).toEqual([false, true]);
  },
);

describe('a simulated FE', () => {
  beforeEach(async () => {
    site = await openSite(block++, '3.5.12');
    [one, two] = [site.machine(1), site.machine(2)];
  });
  afterEach(() => site.close());

  it('writes its metadata image to image/ on 3.3, also to image/v2/ on 3.4, and only to image/v2/ on 3.5', async () => {
    await runs('3.3.2');
    await expectImages(made => [[made], []]);
    await runs('3.4.10');
    const old = await expectImages(made => [[made], [made]]);
    await runs('3.5.12');
    await expectImages(made => [[old], [made]]);
  });

  it('begins the checkpoint a while after CREATE IMAGE', async () => {
    one.start('fe', ['--host_type', 'IP'], { STANDIN_CHECKPOINT_MS: '60000' });
    await until('it is ready', () => one.isReady());
    await one.sql('ALTER SYSTEM CREATE IMAGE');
    expect(images('v2')).toEqual([]);
    await until('the image is there', () => images('v2').length === 1);
  });

  it('exits at every start on journal entries from a newer series, unless ignore_unknown_log_id is set', async () => {
    await bootstrap(site, 3);
    await two.stop('fe');
    await two.install('3.4.10');
    const old = two.startFe();
    await untilAlive(one, two);
    await one.sql('ALTER SYSTEM ADD BACKEND "127.9.9.9:9050"');
    expect(await old.exited).toBe(255);
    const again = two.startFe();
    expect(await again.exited).toBe(255);
    expect(
      [old, again].map(({ output }) => /UNKNOWN Operation Type \d+/.exec(output)?.[0]),
    ).toEqual(['UNKNOWN Operation Type 13530', 'UNKNOWN Operation Type 13530']);

    appendFileSync(two.path('fe/conf/fe.conf'), 'ignore_unknown_log_id = true\n');
    const patient = two.startFe();
    await until('it is ready', () => two.isReady());
    expect(patient.output).toContain('UNKNOWN Operation Type 13530');
    expect((await two.sql("SHOW PROC '/backends'")).map(row => row['IP'])).toEqual(['127.9.9.9']);
  });

  it('of an older series starts without ignore_unknown_log_id if the newest image covers the unknown entries', async () => {
    await bootstrap(site, 2);
    await one.sql('ALTER SYSTEM ADD BACKEND "127.9.9.9:9050"');
    await one.sql('ALTER SYSTEM CREATE IMAGE');
    await until(
      'the follower has the image',
      () => readdirSync(two.path('fe/meta/image/v2')).length === 1,
    );
    await two.stop('fe');
    await two.install('3.4.10');
    two.startFe();
    await until('it is ready', () => two.isReady());
  });

  it('lets a newer follower write the image, unless `checkpoint_only_on_leader` is on', async () => {
    await bootstrap(site, 2);
    await two.stop('fe');
    await two.install('4.0.16');
    two.startFe();
    await until('the leader knows its release', async () =>
      (await one.sql('SHOW FRONTENDS').catch(() => [])).some(row =>
        row['Version']?.startsWith('4.0.16'),
      ),
    );
    const writerOfNewImage = async () =>
      readFileSync(
        one.path('fe/meta/image/v2', await expectImages(made => [[], [made]])),
        'utf8',
      ).trim();

    await one.sql('ADMIN SET FRONTEND CONFIG ("checkpoint_only_on_leader" = "true")');
    expect(await writerOfNewImage()).toBe('3.5.12');
    await one.sql('ADMIN SET FRONTEND CONFIG ("checkpoint_only_on_leader" = "false")');
    expect(await writerOfNewImage()).toBe('4.0.16');
  });

  it('cannot load the metadata of a newer release if it is older than the lowest supported downgrade target', async () => {
    await runs('4.0.16');
    await expectImages(made => [[], [made]]);
    await one.stop('fe');
    await one.install('3.5.10');
    const below = one.startFe();
    expect(await below.exited).toBe(255);
    expect(below.output).toMatch(/load meta block \d+ failed/);
    expect(below.output).toContain('StarRocksFE start failed');
    await runs('3.5.11');
  });

  it('shows only the metrics that its release has', async () => {
    const later = [
      'scheduled_pending_tablet_num{',
      'is_leader="true"',
      'type="fe_node_num", state="alive"',
    ];
    await runs('3.4.2');
    const old = (await one.get('/metrics')) ?? '';
    expect(later.filter(text => old.includes(text))).toEqual([]);
    expect(old).toContain('\nstarrocks_fe_scheduled_tablet_num 0\n');
    expect(old).toContain('\nnode_info{type="is_master"} 1\n');
    await runs('3.5.12');
    const recent = (await one.get('/metrics')) ?? '';
    expect(later.filter(text => !recent.includes(text))).toEqual([]);
  });

  it('shows times in the zone of the session, but in 4.1.0 and 4.1.1 always in UTC+8', async () => {
    const started = async (zone: string): Promise<number> => {
      const [row] = await one.sql('SHOW FRONTENDS', { first: [`SET time_zone = '${zone}'`] });
      return Date.parse(`${row?.['LastHeartbeat']}Z`) - Date.now();
    };
    // Adding 0 turns minus zero into zero.
    const hours = (ms: number): number => Math.round(ms / 3_600_000) + 0;
    const seen: (readonly [string, number, number])[] = [];
    for (const release of ['3.5.12', '4.1.0', '4.1.2']) {
      await runs(release);
      await until(
        'a heartbeat has come',
        async () => (await one.frontend(one))?.['LastHeartbeat'] !== 'NULL',
      );
      seen.push([release, hours(await started('+00:00')), hours(await started('Asia/Tokyo'))]);
    }
    expect(seen).toEqual([
      ['3.5.12', 0, 9],
      ['4.1.0', 8, 8],
      ['4.1.2', 0, 9],
    ]);
  });

  it("shows a BE's LastStartTime by the BE's clock, and its LastHeartbeat by the leader's clock", async () => {
    await bootstrap(site, 1);
    one.start('be', [], { STANDIN_CLOCK_AHEAD_MS: '300000' });
    await one.sql(`ALTER SYSTEM ADD BACKEND "${one.heartbeat}"`);
    const row = await until('it is alive', async () => {
      const seen = await one.backend(one);
      return seen?.['Alive'] === 'true' ? seen : null;
    });
    const ahead = Date.parse(row['LastStartTime'] ?? '') - Date.parse(row['LastHeartbeat'] ?? '');
    expect(Math.round(ahead / 60_000)).toBe(5);
  });

  it('of 4.2 hands over the leadership on TRANSFER LEADER and keeps running as a follower', async () => {
    for (const number of [1, 2, 3]) await site.machine(number).install('4.2.0');
    await bootstrap(site, 3);
    const before = (await one.frontend(one))?.['StartTime'];
    await one.sql(`ALTER SYSTEM TRANSFER LEADER TO "${two.editLog}"`);
    const roles = async () =>
      (await two.sql('SHOW FRONTENDS')).map(row => [row['IP'], row['Role']]);
    await expect.poll(roles, { timeout: 10_000 }).toEqual([
      [one.address, 'FOLLOWER'],
      [two.address, 'LEADER'],
      [site.machine(3).address, 'FOLLOWER'],
    ]);
    expect((await two.frontend(one))?.['StartTime']).toBe(before);
  });

  it('refuses ADMIN SET FRONTEND CONFIG WITH PERSISTENT, as a real FE with a mounted fe.conf does', async () => {
    await bootstrap(site, 1);
    const set =
      'ADMIN SET FRONTEND CONFIG ("tablet_sched_disable_balance" = "true") WITH PERSISTENT';
    expect(await one.refusal(set)).toContain('set persisted config failed');
  });
});
