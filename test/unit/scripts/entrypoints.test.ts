import type { ChildProcess } from 'node:child_process';
import { appendFileSync, mkdirSync, readdirSync, rmSync, symlinkSync } from 'node:fs';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { uutils, withoutUutils } from '../remote/machine/uutils.ts';
import { backends, ContainerRoot, frontends, MASTER, SELF } from './container.ts';

let c: ContainerRoot;

afterEach(() => c.remove());

const founds = '--logconsole --host_type IP';
const joins = (...helpers: string[]) =>
  `--logconsole --host_type IP --helper ${helpers.map(helper => `${helper}:9010`).join(',')}`;
const started = () =>
  expect.poll(() => c.starts.length, { timeout: 5000, interval: 20 }).toBeGreaterThan(0);

/** The cluster as a joiner meets it: the founding FE up, this machine unknown until it is added. */
function clusterIsUp(release: '3.3' | '3.5' = '3.3'): void {
  c.write('answers/up', `${MASTER}\n`);
  c.write(
    'answers/frontends',
    frontends(
      [
        [MASTER, 'LEADER', 'true'],
        ['10.0.0.3', 'FOLLOWER', 'true'],
        ['10.0.0.4', 'OBSERVER', 'true'],
        ['10.0.0.5', 'FOLLOWER', 'false'],
      ],
      release,
    ),
  );
  c.write(
    'answers/after/frontends',
    frontends(
      [
        [MASTER, 'LEADER', 'true'],
        ['10.0.0.3', 'FOLLOWER', 'true'],
        [SELF, 'FOLLOWER', 'false'],
      ],
      release,
    ),
  );
}

// `npm run test:ci` has the first kind, and `npm run test:rest` the other.
describe.each([process.env['SHELLS'] === 'others' ? 'uutils' : 'GNU coreutils'])(
  'the entrypoint scripts with %s',
  coreutils => {
    beforeEach(context => {
      if (coreutils === 'uutils') context.skip(withoutUutils);
      c = new ContainerRoot(coreutils === 'uutils' ? [uutils] : []);
    });

    it.each(['fe', 'be'] as const)(
      'a new %s says that its image has no curl, and does not wait',
      async kind => {
        const bin = c.path('few');
        mkdirSync(bin);
        for (const name of readdirSync('/usr/bin'))
          if (name !== 'curl') symlinkSync(`/usr/bin/${name}`, `${bin}/${name}`);
        const script = `run/bin/${kind}-entrypoint.sh`;
        c.program(script, c.read(script).replace('set -euo pipefail', `$&; PATH=${bin}`));
        const { ended, log } = c.start(`${kind}-entrypoint.sh`);
        expect([await ended, c.starts]).toEqual([1, []]);
        expect(log()).toMatch(/^\S+ \w+-entrypoint: this image has no curl: /);
      },
    );

    it.each([
      ['fe', 'fe/meta'],
      ['be', 'be/storage'],
    ] as const)('a new %s says that its user cannot write %s', async (kind, folder) => {
      c.makeReadOnly(folder);
      const { ended, log } = c.start(`${kind}-entrypoint.sh`);
      expect([await ended, c.starts]).toEqual([1, []]);
      expect(log()).toContain('does the image not run as root?');
    });

    describe('an FE with complete metadata', () => {
      it('records the name, but not the value, of each setting that is changed after its start', async () => {
        const line = (name: string) =>
          `INFO (a|1) [ConfigBase.setMutableConfig():357] set config ${name} to secret\n`;
        c.wholeMetadata();
        c.write('fe/log/fe.log', line('before_the_start'));
        c.write('run/state/fe/changed-settings', 'before_the_start ');
        c.start('fe-entrypoint.sh');
        await started();
        appendFileSync(c.path('fe/log/fe.log'), ['first', 'first', 'second'].map(line).join(''));
        await expect
          .poll(() => c.read('run/state/fe/changed-settings'), { timeout: 5000 })
          .toBe('first second ');
      });

      it.each([
        'begin to transfer FE type from FOLLOWER to LEADER',
        'checkpoint finished save image.77, needClusterSnapshotInfo: false',
      ])(
        'notes under the guard of a release change that it has written metadata: %s',
        async text => {
          c.wholeMetadata();
          c.write('run/state/fe/image-guard', '');
          c.write('fe/log/fe.log', `${text}\n`);
          c.start('fe-entrypoint.sh');
          await started();

          appendFileSync(
            c.path('fe/log/fe.log'),
            'transfer FE type from LEADER to FOLLOWER\nset config seen to 1\n',
          );
          await expect
            .poll(() => c.read('run/state/fe/changed-settings'), { timeout: 5000 })
            .toBe('seen ');
          expect(c.exists('run/state/fe/has-written')).toBe(false);

          appendFileSync(c.path('fe/log/fe.log'), `${text}\n`);
          await expect
            .poll(() => c.exists('run/state/fe/has-written'), { timeout: 5000 })
            .toBe(true);
        },
      );

      it('starts at once and without a helper, though no other FE answers', async () => {
        c.wholeMetadata();
        c.start('fe-entrypoint.sh');
        await started();
        expect(c.starts).toEqual([founds]);
        expect(c.statements).toEqual([]);
      });

      it('records its membership and cluster id in both state folders', async () => {
        c.wholeMetadata();
        c.write(
          'answers/frontends',
          frontends([
            [MASTER, 'LEADER', 'true'],
            [SELF, 'FOLLOWER', 'true'],
          ]),
        );
        c.start('fe-entrypoint.sh');
        await expect
          .poll(() => [c.read('run/state/fe/member'), c.read('run/state-copy/member')], {
            timeout: 5000,
          })
          .toEqual(['7\n', '7\n']);
        await expect
          .poll(() => c.read('run/state/fe/peers').trim(), { timeout: 5000 })
          .toBe(MASTER);
      });

      it('lets only the leader write images while the machine has the guard of a release change', async () => {
        c.wholeMetadata();
        c.write('run/state/fe/image-guard', 'format 1\nown false\n');
        c.start('fe-entrypoint.sh');
        await expect.poll(() => c.starts.length, { timeout: 5000 }).toBe(1);
        expect(c.read('fe/conf/fe.conf')).toMatch(/^checkpoint_only_on_leader = true\n$/m);
      });

      it('is not started if its join was interrupted', async () => {
        c.wholeMetadata();
        c.write('run/state-copy/joining', '');
        const { log } = c.start('fe-entrypoint.sh');
        await expect.poll(log, { timeout: 5000 }).toContain('NOT STARTED');
        expect(c.starts).toEqual([]);
      });
    });

    describe('an FE in and after a recovery', () => {
      const PHASE = 'fe/meta/image/starrocks-ha.recovery';
      const HOLD = ['disable_load_job', 'tablet_report_drop_tablet_delay_sec'];

      it.each([
        ['reset', [...HOLD, 'bdbje_reset_election_group'], 'hold'],
        ['hold', HOLD, 'hold'],
        ['done', [], 'done'],
      ])('starts in the phase %s with %j, and is then in %s', async (phase, settings, next) => {
        c.wholeMetadata();
        c.write(PHASE, `${phase}\n`);
        c.write('fe/conf/fe.conf', 'bdbje_reset_election_group = true\n');
        c.start('fe-entrypoint.sh');
        await expect.poll(() => c.exists('run/state/fe/member'), { timeout: 5000 }).toBe(true);
        expect([c.read('fe/conf/fe.conf').match(/^\w+/gm), c.read(PHASE)]).toEqual([
          ['http_port', ...settings],
          `${next}\n`,
        ]);
      });

      it.each([
        ['stays down if the leader has gone on without it', {}, 'NOT STARTED'],
        ['starts if the leader knows it', { check: '' }, 'starting with'],
        [
          'starts if only its source address is strange',
          { show_meta_info: `{"role":"LEADER","electable_nodes":"${SELF}"}` },
          'starting with',
        ],
        [
          'starts if only a follower does not know it',
          { show_meta_info: '{"role":"FOLLOWER"}' },
          'starting with',
        ],
        [
          'starts if that leader belongs to another cluster',
          { bootstrap: '{"status":"FAILED"}' },
          'starting with',
        ],
      ])('%s', async (_, other, said) => {
        c.wholeMetadata();
        c.write('fe/meta/image/VERSION', 'clusterId=7\ntoken=abc\n');
        c.write('run/state/fe/peers', `${MASTER}\n`);
        const answers = {
          check: 'invalid client host.',
          show_meta_info: '{"role":"LEADER"}',
          bootstrap: '{"status":"OK"}',
          ...other,
        };
        for (const [name, text] of Object.entries(answers)) c.write(`answers/${name}`, text);
        await expect.poll(c.start('fe-entrypoint.sh').log, { timeout: 5000 }).toContain(said);
      });
    });

    describe('the FE from which a new FE copies the image of the metadata', () => {
      const LEADER = '10.0.0.3';

      beforeEach(() => {
        c.write('run/state/fe/peers', `${MASTER}\n${LEADER}\n`);
        c.write('answers/up', `${MASTER}\n${LEADER}\n`);
        c.write('answers/metrics', 'node_info{type="fe_node_num", state="total"} 3\n');
      });

      it('is the leader, although SHOW FRONTENDS has a follower first', async () => {
        c.write(
          'answers/frontends',
          frontends([
            [MASTER, 'FOLLOWER', 'true'],
            [SELF, 'FOLLOWER', 'false'],
            [LEADER, 'LEADER', 'true'],
          ]),
        );
        c.start('fe-entrypoint.sh');
        await started();
        expect(c.starts).toEqual([joins(LEADER, MASTER)]);
      });

      it.each([
        ['is the leader if root has a password', 'node_info{type="is_master"} 1\n', LEADER],
        ['is a follower if root has a password and no known FE says that it leads', '', MASTER],
      ])('%s', async (_, metrics, helper) => {
        c.write('answers/denied', '');
        c.write(`answers/metrics-of-${LEADER}`, metrics);
        c.start('fe-entrypoint.sh');
        await started();
        expect(c.starts).toEqual([joins(helper)]);
      });
    });

    describe('an FE that runs', () => {
      /** It writes a line into its log, and another one when it is told to stop. */
      const writing = (last: string) => `#!/bin/bash
cd "$(dirname "$0")/../log"
echo 'to the console'
echo 'before the roll' >>fe.log
trap 'echo "told to stop" >>fe.log; exit 143' TERM
${last}
`;
      /** Its exit code; what it leaves running ends with a real container. */
      const ending = (child: ChildProcess) => new Promise(done => child.once('exit', done));

      beforeEach(() => {
        c.wholeMetadata();
        c.write('fe/log/fe.log', 'of an earlier start\n');
      });

      it("copies fe.log to the container's log, up to the last line of a failed start", async () => {
        const roll =
          'until [ -e rolls ]; do sleep 0.05; done; mv fe.log fe.log.1; echo "the reason" >>fe.log';
        // A JVM needs a moment to end.
        c.program('fe/bin/start_fe.sh', writing(`${roll}; sleep 0.5; exit 255`));
        const { child, log } = c.start('fe-entrypoint.sh');
        await expect.poll(log).toContain('before the roll');
        c.write('fe/log/rolls', '');
        expect(await ending(child)).toBe(255);
        await expect.poll(log).toMatch(/to the console\n(.*\n)*before the roll\nthe reason\n$/);
        expect(log()).not.toContain('of an earlier start');
      });

      it('receives the SIGTERM of its container, and exits before the container does', async () => {
        c.program('fe/bin/start_fe.sh', writing('while true; do sleep 0.05; done'));
        const { child, log } = c.start('fe-entrypoint.sh');
        await expect.poll(log, { timeout: 5000 }).toContain('before the roll');
        child.kill('SIGTERM');
        expect(await ending(child)).toBe(143);
        await expect.poll(log).toMatch(/told to stop\n$/);
      });
    });

    describe('the address of an FE', () => {
      const machine = '127.0.0.1 localhost\n10.0.0.21 kafka-1.internal';

      it("is added to the container's /etc/hosts with a name, because BDB looks it up", async () => {
        c.wholeMetadata();
        c.write('etc/hosts', machine);
        for (const starts of [1, 2]) {
          c.start('fe-entrypoint.sh');
          await expect.poll(() => c.starts.length, { timeout: 5000 }).toBe(starts);
          expect(c.read('etc/hosts')).toBe(`${machine}\n${SELF} starrocks-10-0-0-2\n`);
        }
      });

      it("keeps the name that it already has in the machine's /etc/hosts", async () => {
        c.wholeMetadata();
        c.write('etc/hosts', `${machine}\n  ${SELF}\tdb-2.internal\n`);
        c.start('fe-entrypoint.sh');
        await started();
        expect(c.read('etc/hosts')).toBe(`${machine}\n  ${SELF}\tdb-2.internal\n`);
      });
    });

    it.each(['fe', 'be'] as const)(
      'the %s keeps a copy of the files with which it starts',
      async kind => {
        c.wholeMetadata();
        c.write('be/storage/cluster_id', '7-3.3.18');
        c.write(`run/state/${kind}/started.conf`, 'of the last start');
        c.start(`${kind}-entrypoint.sh`);
        await started();
        expect(c.read(`run/state/${kind}/started.conf`)).toBe(
          c.read(`run/conf/${kind}/${kind}.conf`),
        );
        expect(c.read(`run/state/${kind}/started.env`)).toBe(c.read(`run/starrocks-${kind}.env`));
      },
    );

    describe('the id of a BE', () => {
      const [own, kept] = ['be/storage/starrocks-ha.owner', 'run/state/be/starrocks-ha.owner'];
      const ranBefore = (files: Readonly<Record<string, string>>): void => {
        mkdirSync(c.path('be/storage/data'));
        c.write('be/storage/cluster_id', '7-3.3.18');
        for (const [path, text] of Object.entries(files)) c.write(path, `${text}\n`);
      };
      const member = (): Record<string, string> => ({
        'run/state/be/member': `7\n${c.path('be/storage')}`,
      });

      it.each([
        ['another id than state/ has', () => ({ ...member(), [kept]: 'mine', [own]: 'theirs' })],
        [
          'the id of another BE of the machine',
          () => ({
            'run/state/be-1/member': '7',
            'run/state/be-1/starrocks-ha.owner': 'theirs',
            [own]: 'theirs',
          }),
        ],
        [
          'the id of another BE whose records it cannot see',
          () => ({ 'run/state/be/neighbours': 'peer 10.0.0.3\nowner theirs', [own]: 'theirs' }),
        ],
      ])('keeps the BE from starting with a folder that has %s', async (_, files) => {
        ranBefore(files());
        const { log } = c.start('be-entrypoint.sh');
        await expect.poll(log, { timeout: 5000 }).toMatch(/NOT STARTED: .* the data of another BE/);
        expect([c.starts, c.read(own)]).toEqual([[], 'theirs\n']);
      });

      function addDiskOfRemovedBackend(): void {
        ranBefore({
          ...member(),
          [kept]: 'mine',
          [own]: 'mine',
          'be/storage-1/cluster_id': '7-3.3.18',
        });
        for (const folder of ['be/storage-1', 'run/state/be-1'])
          c.write(`${folder}/starrocks-ha.owner`, 'gone\n');
        mkdirSync(c.path('be/storage-1/data/0'), { recursive: true });
        c.beEnv({ BE_STORAGE_PATHS: '/opt/starrocks/be/storage:/opt/starrocks/be/storage-1' });
      }

      it('replaces that of a removed BE on its emptied disk', async () => {
        addDiskOfRemovedBackend();
        c.start('be-entrypoint.sh');
        await started();
        await expect
          .poll(() => c.read('be/storage-1/starrocks-ha.owner'), { timeout: 5000 })
          .toBe('mine\n');
      });

      it('keeps the BE from taking the empty disk of another member', async () => {
        addDiskOfRemovedBackend();
        c.write('run/state/be/neighbours', 'owner gone\n');
        const { log } = c.start('be-entrypoint.sh');
        await expect
          .poll(log, { timeout: 5000 })
          .toMatch(/NOT STARTED: .*storage-1 holds the data of another BE/);
      });

      it('keeps the BE from starting with the tablets of a removed BE', async () => {
        addDiskOfRemovedBackend();
        mkdirSync(c.path('be/storage-1/data/0/10001'));
        const { log } = c.start('be-entrypoint.sh');
        await expect
          .poll(log, { timeout: 5000 })
          .toMatch(/NOT STARTED: .*storage-1 holds the data of another BE/);
      });

      it.each([
        ['has none yet', () => member(), /^[\da-f-]{36}\n$/],
        ['has its own', () => ({ ...member(), [kept]: 'mine', [own]: 'mine' }), /^mine\n$/],
        ['has no id in state/', () => ({ ...member(), [own]: 'mine' }), /^mine\n$/],
        [
          'has lost state/',
          () => ({ [own]: 'mine', 'be/storage/data/0/10001/a.dat': '' }),
          /^mine\n$/,
        ],
        [
          'has left the cluster, and comes back empty',
          () => ({ [kept]: 'old' }),
          /^[\da-f-]{36}\n$/,
        ],
      ])('is in its folder and in state/ after the start of a BE that %s', async (_, files, id) => {
        ranBefore(files());
        c.start('be-entrypoint.sh');
        await expect
          .poll(() => c.read('run/state/be/starrocks-ha.stamp'), { timeout: 5000 })
          .not.toBe('');
        await started();
        expect([c.read(own), c.read(kept)]).toEqual([expect.stringMatching(id), c.read(own)]);
      });
    });

    describe.each([
      { node: 'an FE', script: 'fe-entrypoint.sh', state: 'run/state/fe', folder: 'fe/meta/image' },
      { node: 'a BE', script: 'be-entrypoint.sh', state: 'run/state/be', folder: 'be/storage' },
    ] as const)(
      'the start timestamp that detects stale data of $node',
      ({ node, script, state, folder }) => {
        const [own, kept] = [`${folder}/starrocks-ha.stamp`, `${state}/starrocks-ha.stamp`];
        const ranBefore = (stamps: { readonly own?: string; readonly kept?: string }): void => {
          c.wholeMetadata();
          c.write('be/storage/cluster_id', '7-3.3.18');
          c.write(
            `${state}/member`,
            script === 'fe-entrypoint.sh' ? '7\n' : `7\n${c.path('be/storage')}\n`,
          );
          if (stamps.own !== undefined) c.write(own, `${stamps.own}\n`);
          if (stamps.kept !== undefined) c.write(kept, `${stamps.kept}\n`);
        };

        it.each([{ own: '99', kept: '100' }, { kept: '100' }])(
          `blocks the start of ${node} on an older copy of its data`,
          async stamps => {
            ranBefore(stamps);
            const { log } = c.start(script);
            await expect.poll(log, { timeout: 5000 }).toMatch(/NOT STARTED: .* an older copy/);
            expect([c.starts, c.read(kept)]).toEqual([[], '100\n']);
          },
        );

        it.each([
          ['the data of the last start', { own: '100', kept: '100' }],
          [
            'data whose last start lost power before it reached state/',
            { own: '101', kept: '100' },
          ],
          ['data from before there were stamps', {}],
          ['a stamp that a loss of power has emptied', { own: '100', kept: '' }],
        ])(
          'allows a start with %s, and is then increased in both the data folder and the state folder',
          async (_, stamps) => {
            ranBefore(stamps);
            c.start(script);
            await expect.poll(() => Number(c.read(kept)), { timeout: 5000 }).toBeGreaterThan(101);
            expect([c.starts.length, c.read(own)]).toEqual([1, c.read(kept)]);
          },
        );

        it('keeps rising while the node runs, but not in a folder that was replaced meanwhile', async () => {
          ranBefore({ own: '9000000000', kept: '9000000000' });
          // Each round says that it has begun, and ends when the test says so.
          c.program(
            'bin/timeout',
            `#!/bin/bash
[ "$2" = tail ] || exit 1
printf . >>${c.path('rounds')}; until rm ${c.path('go')}; do sleep 0.02; done; exit 124`,
          );
          const stampsAfter = async (rounds: string) => {
            await expect.poll(() => c.read('rounds'), { timeout: 5000 }).toBe(rounds);
            return [own, kept].map(file => Number(c.read(file)) - 9e9);
          };
          c.write('go', '');
          c.start(script);
          expect(await stampsAfter('..')).toEqual([2, 2]);
          c.write(own, '9000000001\n');
          c.write('go', '');
          expect(await stampsAfter('...')).toEqual([1, 2]);
        });

        it('increases even if the clock was set back', async () => {
          ranBefore({ own: '9000000000', kept: '9000000000' });
          c.start(script);
          await expect.poll(() => c.read(kept), { timeout: 5000 }).toBe('9000000001\n');
        });

        it('is removed from the state folder if it cannot be written to the data, so the next start is not refused', async () => {
          ranBefore({ own: '100', kept: '100' });
          c.write(`${own}.new/in-the-way`, '');
          const { log } = c.start(script);
          await expect.poll(log, { timeout: 5000 }).toMatch(/starrocks-ha.stamp cannot be written/);
          // The script removes the stamp after it has printed this.
          await expect.poll(() => c.exists(kept)).toBe(false);
        });
      },
    );

    describe('an FE with partial metadata', () => {
      it.each([
        ['ROLE without VERSION', ['image/ROLE', 'bdb/1.jdb']],
        ['VERSION without ROLE', ['image/VERSION', 'bdb/1.jdb']],
        ['an empty bdb', ['image/ROLE', 'image/VERSION']],
        [
          'a bdb without its journal',
          ['image/ROLE', 'image/VERSION', 'bdb/je.lck', 'bdb/je.info.0'],
        ],
        ['a bdb alone', ['bdb/1.jdb']],
      ])('(%s) is not started, and says what to do', async (_what, files) => {
        for (const file of files) c.write(`fe/meta/${file}`, 'clusterId=7\n');
        c.feEnv({ FE_INDEX: '0', MASTER_FE_HOST: SELF });
        clusterIsUp();
        const { log } = c.start('fe-entrypoint.sh');
        await expect.poll(log, { timeout: 5000 }).toMatch(/NOT STARTED: .*Deploy again/);
        expect(c.starts).toEqual([]);
        // The deploy moves nothing aside that may still come up.
        expect([c.exists('run/state/fe/refused'), c.exists('run/state-copy/refused')]).toEqual([
          true,
          true,
        ]);
      });
    });

    describe('an FE with empty metadata', () => {
      it('starts a new cluster if it is on the machine that is declared to bootstrap it', async () => {
        c.feEnv({ FE_INDEX: '0', MASTER_FE_HOST: SELF });
        c.write('run/state-copy/refused', '');
        c.start('fe-entrypoint.sh');
        await started();
        expect(c.exists('run/state-copy/refused')).toBe(false);
        expect(c.starts).toEqual([founds]);
      });

      it("lays the deploy's first image before it founds, also over that of a failed start", async () => {
        c.feEnv({ FE_INDEX: '0', MASTER_FE_HOST: SELF });
        c.write('fe/meta/image/v2/image.0', 'of a failed start');
        c.write(
          'run/state/fe/first-image',
          `image.0 ${btoa('old format')}\nv2/image.0 ${btoa('new format')}\n`,
        );
        c.start('fe-entrypoint.sh');
        await started();
        expect(c.starts).toEqual([founds]);
        expect([c.read('fe/meta/image/image.0'), c.read('fe/meta/image/v2/image.0')]).toEqual([
          'old format',
          'new format',
        ]);
        expect(c.read('fe/conf/fe.conf')).toContain('start_with_incomplete_meta = true');
      });

      it('removes the first image of a failed start if the deploy has left none', async () => {
        c.feEnv({ FE_INDEX: '0', MASTER_FE_HOST: SELF });
        c.write('fe/meta/image/v2/image.0', 'of a failed start');
        c.start('fe-entrypoint.sh');
        await started();
        expect([c.starts, c.read('fe/meta/image/v2/image.0')]).toEqual([[founds], '']);
        expect(c.read('fe/conf/fe.conf')).not.toContain('start_with_incomplete_meta');
      });

      it.each([
        'run/state/fe/member',
        'run/state-copy/member',
        'run/state/fe/joining',
        'run/state-copy/joining',
      ])('starts no new cluster if %s records an earlier membership or join', async file => {
        c.feEnv({ FE_INDEX: '0', MASTER_FE_HOST: SELF });
        c.write(file, '7\n');
        const { log } = c.start('fe-entrypoint.sh');
        await expect.poll(log, { timeout: 5000 }).toContain('founds no second cluster');
        expect(c.starts).toEqual([]);
      });

      it('exits if it is the only FE, because only a new start sees a disk that mounts late', async () => {
        c.feEnv({ FE_INDEX: '0', MASTER_FE_HOST: SELF });
        c.write('run/state/fe/member', '7\n');
        expect(await c.start('fe-entrypoint.sh').ended).toBe(1);
        expect([c.starts, c.exists('run/state/fe/refused')]).toEqual([[], true]);
      });

      describe('that has run on a disk at /data', () => {
        beforeEach(async () => {
          c.wholeMetadata();
          c.start('fe-entrypoint.sh');
          await expect.poll(() => c.exists('run/state-copy/member'), { timeout: 5000 }).toBe(true);
          c.kill();
          for (const path of ['fe/meta/image', 'fe/meta/bdb', 'started'])
            rmSync(c.path(path), { recursive: true });
          clusterIsUp();
        });

        it('does not copy the metadata to the root disk while that disk is not mounted', async () => {
          c.mountMetadataFrom('/data/fe/meta');
          const { ended, log } = c.start('fe-entrypoint.sh');
          expect(await ended).toBe(1);
          expect([c.starts, log()]).toEqual([[], expect.stringContaining('Is its disk mounted?')]);
        });

        it('joins on a new, empty disk at the same place', async () => {
          c.start('fe-entrypoint.sh');
          await started();
          expect(c.starts).toEqual([joins(MASTER, '10.0.0.3')]);
        });
      });

      it.each(['run/state/fe/peers', 'run/state-copy/peers'])(
        'starts no new cluster if %s lists known FEs, even if none of them answers',
        async file => {
          c.feEnv({ FE_INDEX: '0', MASTER_FE_HOST: SELF });
          c.write(file, '10.0.0.3\n');
          const { ended, log } = c.start('fe-entrypoint.sh');
          expect(await ended).toBe(1);
          expect(log()).toContain('10.0.0.3:8030 is not ready');
          expect(c.starts).toEqual([]);
        },
      );

      it.each(['3.3', '3.5'] as const)(
        'registers once and joins with the other live followers as helpers (columns of %s)',
        async release => {
          clusterIsUp(release);
          c.start('fe-entrypoint.sh');
          await started();
          expect(c.starts).toEqual([joins(MASTER, '10.0.0.3')]);
          expect(c.statements).toEqual([`${MASTER} ALTER SYSTEM ADD FOLLOWER "${SELF}:9010"`]);
          expect(c.exists('run/state/fe/joining')).toBe(true);
        },
      );

      it('registers as an observer when it is one', async () => {
        clusterIsUp();
        c.feEnv({ FE_ROLE: 'observer' });
        c.start('fe-entrypoint.sh');
        await started();
        expect(c.statements).toEqual([`${MASTER} ALTER SYSTEM ADD OBSERVER "${SELF}:9010"`]);
      });

      it('does not register again when the leader knows it already', async () => {
        clusterIsUp();
        c.write('answers/frontends', c.read('answers/after/frontends'));
        c.start('fe-entrypoint.sh');
        await started();
        expect(c.statements).toEqual([]);
      });

      it("joins through another known FE while the cluster's first FE is down", async () => {
        clusterIsUp();
        c.write('answers/up', '10.0.0.3\n');
        c.write('run/state-copy/peers', '10.0.0.3\n');
        c.start('fe-entrypoint.sh');
        await started();
        expect(c.statements).toEqual([`10.0.0.3 ALTER SYSTEM ADD FOLLOWER "${SELF}:9010"`]);
      });

      it.each(['run/state/fe/member', 'run/state-copy/member'])(
        'does not register in or join a foreign cluster if %s records another cluster id',
        async file => {
          clusterIsUp();
          c.write('answers/frontends', c.read('answers/after/frontends'));
          c.write(file, '8\n');
          const { ended, log } = c.start('fe-entrypoint.sh');
          expect(await ended).toBe(1);
          expect(log()).toContain(
            `${MASTER} belongs to cluster 7, and this machine was part of cluster 8`,
          );
          expect([c.statements, c.starts]).toEqual([[], []]);
        },
      );

      it.each(['7\n', '\n'])(
        'rejoins its cluster if the recorded cluster id is %j',
        async member => {
          clusterIsUp();
          c.write('run/state/fe/member', member);
          c.start('fe-entrypoint.sh');
          await started();
          expect(c.starts).toEqual([joins(MASTER, '10.0.0.3')]);
        },
      );

      it('starts with a helper and waits to be registered where root has a password that it does not know', async () => {
        clusterIsUp();
        c.write('answers/denied', '');
        const { log } = c.start('fe-entrypoint.sh');
        await started();
        expect(c.starts).toEqual([joins(MASTER)]);
        expect(log()).toContain('must register');
      });

      it('exits with 1 after its timeout and names the FE that did not answer', async () => {
        const { ended, log } = c.start('fe-entrypoint.sh');
        expect(await ended).toBe(1);
        expect(log()).toMatch(
          /waiting for an FE of the cluster, \d s of 3 s: 10\.0\.0\.1:8030 is not ready/,
        );
        expect(c.starts).toEqual([]);
      });

      it('exits at once on SIGTERM while it waits for other FEs', async () => {
        const { child, ended, log } = c.start('fe-entrypoint.sh');
        await expect.poll(log, { timeout: 5000 }).toContain('waiting');
        child.kill('SIGTERM');
        expect(await ended).toBe(0);
      });
    });

    describe('an FE that loses power', () => {
      const pieces = ['fe/meta/image/ROLE', 'fe/meta/image/VERSION', 'fe/meta/bdb/1.jdb'];

      it.each([0, 1, 2, 3])(
        'after %i metadata files of a bootstrap resumes the bootstrap or refuses to start, and never joins',
        async written => {
          c.feEnv({ FE_INDEX: '0', MASTER_FE_HOST: SELF });
          c.write('answers/metadata', pieces.slice(0, written).join('\n'));
          c.start('fe-entrypoint.sh');
          await expect
            .poll(() => c.read('progress').split('\n').length - 1, { timeout: 5000 })
            .toBe(written);
          await started();
          c.kill();
          rmSync(c.path('answers/metadata'));
          const before = c.starts.length;
          const { log } = c.start('fe-entrypoint.sh');
          if (written === 0 || written === 3) {
            await expect.poll(() => c.starts.length, { timeout: 5000 }).toBe(before + 1);
            expect(new Set(c.starts)).toEqual(new Set([founds]));
          } else {
            await expect.poll(log, { timeout: 5000 }).toContain('NOT STARTED');
            expect(c.starts.length).toBe(before);
          }
          expect(c.statements).toEqual([]);
        },
      );

      it.each([0, 1, 2])(
        'after %i metadata files of a join joins again or refuses to start, and never bootstraps or registers twice',
        async written => {
          clusterIsUp();
          c.write('answers/metadata', pieces.slice(0, written).join('\n'));
          c.start('fe-entrypoint.sh');
          await expect
            .poll(() => c.read('progress').split('\n').length - 1, { timeout: 5000 })
            .toBe(written);
          await started();
          c.kill();
          rmSync(c.path('answers/metadata'));
          const { log } = c.start('fe-entrypoint.sh');
          if (written === 0) await expect.poll(() => c.starts.length, { timeout: 5000 }).toBe(2);
          else await expect.poll(log, { timeout: 5000 }).toContain('NOT STARTED');
          expect(c.starts.every(one => one.includes('--helper'))).toBe(true);
          expect(c.statements.length).toBe(1);
        },
      );
    });

    describe('an env file', () => {
      it.each([
        ['a missing key', { EDIT_LOG_PORT: '' }, 'EDIT_LOG_PORT must be a port'],
        [
          'an address that is none',
          { MASTER_FE_HOST: 'db1' },
          'MASTER_FE_HOST must be an IPv4 address',
        ],
        ['a command', { HOST_IP: '$(touch /tmp/pwned)' }, 'not KEY=value'],
        ['a quote', { FE_ROLE: '"follower"' }, 'not KEY=value'],
      ])('with %s starts no node, and the log names the error', async (_what, more, message) => {
        c.feEnv(more);
        const { ended, log } = c.start('fe-entrypoint.sh');
        expect(await ended).toBe(1);
        expect(log()).toContain(message);
        expect(c.starts).toEqual([]);
      });

      it('may have CRLF line endings', async () => {
        c.wholeMetadata();
        c.write('run/starrocks-fe.env', c.read('run/starrocks-fe.env').replaceAll('\n', '\r\n'));
        c.start('fe-entrypoint.sh');
        await started();
      });

      it('leaves StarRocks’ own conf files where they are', async () => {
        c.wholeMetadata();
        c.start('fe-entrypoint.sh');
        await started();
        expect([c.read('fe/conf/hadoop_env.sh'), c.read('fe/conf/fe.conf')]).toEqual([
          'kept\n',
          'http_port = ${HTTP_PORT}\n',
        ]);
      });
    });

    describe('a BE', () => {
      it('whose storage carries a cluster id starts at once and registers nothing', async () => {
        c.write('be/storage/cluster_id', '7-3.3.18');
        c.start('be-entrypoint.sh');
        await started();
        expect(c.read('sql')).toBe('');
        await expect
          .poll(() => c.read('run/state/be/member').split('\n')[0], { timeout: 5000 })
          .toBe('7');
      });

      it('keeps the jars of Java functions on the machine, also those that an earlier start left in its container', async () => {
        c.write('be/storage/cluster_id', '7-3.3.18');
        c.write('be/lib/udf/24/24.abc.jar', 'jar');
        c.start('be-entrypoint.sh');
        await started();
        expect(c.read('run/state/be/udf/24/24.abc.jar')).toBe('jar');
        // The next container has the folder of the image.
        rmSync(c.path('be/lib/udf'));
        c.write('be/lib/udf/.keep', '');
        c.start('be-entrypoint.sh');
        await expect.poll(() => c.starts.length, { timeout: 5000 }).toBe(2);
        expect(c.read('be/lib/udf/24/24.abc.jar')).toBe('jar');
        c.write('be/lib/udf/25/25.abc.jar', 'new');
        expect(c.read('run/state/be/udf/25/25.abc.jar')).toBe('new');
      });

      it('starts even if the jars of Java functions cannot be stored on the machine', async () => {
        c.write('be/storage/cluster_id', '7-3.3.18');
        c.write('be/lib/udf/24/24.abc.jar', 'jar');
        c.write('run/state/be/udf.new/24/24.abc.jar/in-the-way', '');
        c.write('run/state/be/udf', 'a file');
        const { log } = c.start('be-entrypoint.sh');
        await started();
        expect(log()).toContain('jars of Java functions stay in the container');
        expect(c.read('be/lib/udf/24/24.abc.jar')).toBe('jar');
      });

      it('with empty storage registers once, then starts', async () => {
        c.write('answers/backends', backends([['10.0.0.3', '9050']]));
        c.write(
          'answers/after/backends',
          backends([
            ['10.0.0.3', '9050'],
            [SELF, '9050'],
          ]),
        );
        c.start('be-entrypoint.sh');
        await started();
        expect(c.statements).toEqual([`${MASTER} ALTER SYSTEM ADD BACKEND "${SELF}:9050"`]);
      });

      it.each([
        'run/state/be/neighbours',
        'run/state/fe/peers',
        'run/state/be/peers',
        'run/state-copy/peers',
      ])(
        "with empty storage registers through an FE listed in %s while the cluster's first FE is down",
        async file => {
          c.write('answers/sql-up', '10.0.0.3\n');
          c.write(file, file.endsWith('neighbours') ? 'peer 10.0.0.3\n' : '10.0.0.3\n');
          c.write('answers/backends', backends([]));
          c.write('answers/after/backends', backends([[SELF, '9050']]));
          c.start('be-entrypoint.sh');
          await started();
          expect(c.statements).toEqual([`10.0.0.3 ALTER SYSTEM ADD BACKEND "${SELF}:9050"`]);
        },
      );

      it("records the cluster's FEs in both state folders once it is registered", async () => {
        clusterIsUp();
        c.write('answers/backends', backends([[SELF, '9050']]));
        c.start('be-entrypoint.sh');
        await started();
        const met = `${MASTER}\n10.0.0.3\n10.0.0.4\n10.0.0.5\n`;
        expect([c.read('run/state/be/peers'), c.read('run/state-copy/peers')]).toEqual([met, met]);
      });

      it('with empty storage does not register again if the leader already lists it', async () => {
        c.write('answers/backends', backends([[SELF, '9050']]));
        c.start('be-entrypoint.sh');
        await started();
        expect(c.statements).toEqual([]);
      });

      it.each(['run/state/be/member', 'run/state-copy/member'])(
        'with empty storage is not started if %s records a cluster, and asks whether the disk is mounted',
        async file => {
          c.write(file, `7\n${c.path('be/storage')}\n`);
          c.write('answers/backends', backends([[SELF, '9050']]));
          const { log } = c.start('be-entrypoint.sh');
          await expect.poll(log, { timeout: 5000 }).toMatch(/NOT STARTED: .*mounted/);
          expect(c.starts).toEqual([]);
        },
      );

      it('with empty storage is not started if its state records a membership but no storage paths', async () => {
        c.write('run/state/be/member', '7\n');
        c.write('answers/backends', backends([[SELF, '9050']]));
        const { log } = c.start('be-entrypoint.sh');
        await expect
          .poll(log, { timeout: 5000 })
          .toMatch(/NOT STARTED: every storage folder is empty/);
        expect(c.starts).toEqual([]);
      });

      it('is not started if one of its disks is not mounted', async () => {
        c.beEnv({ BE_STORAGE_PATHS: '/opt/starrocks/be/storage:/opt/starrocks/be/storage-1' });
        c.write('be/storage/cluster_id', '7-3.3.18');
        c.write('run/state/be/member', `7\n${c.path('be/storage')}\n${c.path('be/storage-1')}\n`);
        const { log } = c.start('be-entrypoint.sh');
        await expect.poll(log, { timeout: 5000 }).toMatch(/NOT STARTED: .*storage-1 carried data/);
        expect(c.starts).toEqual([]);
      });

      it('exits while its disk is missing, and starts on a later try once the disk is mounted', async () => {
        c.write('run/state/be/member', `7\n${c.path('be/storage')}\n`);
        const { ended, log } = c.start('be-entrypoint.sh');
        expect([await ended, c.starts]).toEqual([1, []]);
        expect(log()).toMatch(/NOT STARTED: .*mounted.*\n.*looking at the storage again/);
        c.write('be/storage/cluster_id', '7-3.3.18');
        c.start('be-entrypoint.sh');
        await started();
      });

      it('that gets one more disk starts with it', async () => {
        c.beEnv({ BE_STORAGE_PATHS: '/opt/starrocks/be/storage:/opt/starrocks/be/storage-1' });
        c.write('be/storage/cluster_id', '7-3.3.18');
        c.write('run/state/be/member', `7\n${c.path('be/storage')}\n`);
        c.start('be-entrypoint.sh');
        await started();
      });

      it('is not started if its storage belongs to another cluster than the recorded one', async () => {
        c.write('be/storage/cluster_id', '8-3.3.18');
        c.write('run/state/be/member', `7\n${c.path('be/storage')}\n`);
        const { log } = c.start('be-entrypoint.sh');
        await expect.poll(log, { timeout: 5000 }).toMatch(/NOT STARTED: .*another cluster/);
        expect(c.starts).toEqual([]);
      });

      it('waits for the FEs, and exits with 1 after its timeout', async () => {
        const { ended, log } = c.start('be-entrypoint.sh');
        expect(await ended).toBe(1);
        expect(log()).toContain('waiting for the FE cluster');
      });
    });

    it.each(['fe-entrypoint.sh', 'be-entrypoint.sh'] as const)(
      'by default, %s waits 300 s for the FEs, polls twice a second, and logs the wait every 5 s',
      async script => {
        const { ended, log } = c.start(script, { limits: 'its own' });
        expect(await ended).toBe(1);
        const told = [...log().matchAll(/, (\d+) s of 300 s: /g)].map(([, seconds]) =>
          Number(seconds),
        );
        expect(told).toEqual(Array.from({ length: 60 }, (_, index) => 5 * index));
        expect(log()).toContain('within 300 s');
        expect(new Set(c.read('slept').trim().split('\n'))).toEqual(new Set(['0.5']));
      },
    );
  },
);
