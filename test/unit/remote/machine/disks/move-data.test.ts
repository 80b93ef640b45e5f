import {
  chmodSync,
  existsSync,
  linkSync,
  lstatSync,
  mkdirSync,
  readdirSync,
  readFileSync,
  readlinkSync,
  renameSync,
  rmSync,
  statSync,
  symlinkSync,
  truncateSync,
  utimesSync,
  writeFileSync,
} from 'node:fs';
import { dirname, join } from 'node:path';
import { afterEach, describe, expect, it } from 'vitest';
import { knownValue } from '#compiler/base/known-or-unknown.ts';
import type { SessionOperation } from '#deploy/remote/machine/session/requests.ts';
import { type MachineSession, openMachineSession } from '#deploy/remote/machine/session/session.ts';
import { newSshCounters } from '#deploy/remote/ssh/counters.ts';
import { problemOf } from '../../../problem-of.ts';
import {
  BE_DIGEST,
  cluster,
  describeOnMachines,
  HOST_DIGEST,
  Machine,
  sha256,
  shells,
} from '../machine.ts';

const host = '127.0.0.77';
const old = sha256('old');
const service = 'starrocks-be';

/** A BE whose container mounts /disk1/be below the machine's folder; cluster.yaml names data/be/storage in deploy_dir. */
class Moving {
  readonly m: Machine;
  readonly from: string;
  readonly to: string;
  readonly sessions: MachineSession[] = [];

  constructor(...given: ConstructorParameters<typeof Machine>) {
    this.m = new Machine(...given);
    this.from = join(this.m.root, 'disk1/be');
    this.to = join(this.m.deploy, 'data/be/storage');
    this.m.container(service, old, { mounts: `/opt/starrocks/be/storage ${this.from}\n` });
    this.m.set('next', BE_DIGEST);
    this.write('cluster_id', '12345-4.1.8');
    this.write('data/7/10042/0.dat', 'rows');
    this.write('meta/CURRENT', 'MANIFEST-1');
  }

  write(path: string, text: string): void {
    mkdirSync(dirname(join(this.from, path)), { recursive: true });
    writeFileSync(join(this.from, path), text);
  }

  async session(): Promise<MachineSession> {
    const session = await openMachineSession(this.m.connection(), this.m.host, {
      cluster,
      filesByPath: this.m.files,
      lockOwner: { run: '', actor: '', commit: '' },
      repository: '',
      secrets: [],
      counters: newSshCounters(),
      cachedFacts: {
        clock_skew_ms: 0,
        docker: knownValue({ engine_version: '28', compose_version: '2' }),
        image_ids_by_reference: {},
      },
    });
    this.sessions.push(session);
    expect(await session.lock()).toMatchObject({ locked: true });
    return session;
  }

  get folders() {
    return [{ oldFolder: this.from, newFolder: this.to }];
  }
  get copy(): SessionOperation {
    return { kind: 'copyData', host, service, folders: this.folders, tablet_count: 7, bytes: null };
  }
  get move(): SessionOperation {
    return { kind: 'moveData', host, service, expected_digest: old, folders: this.folders };
  }
  get leave(): SessionOperation {
    return {
      kind: 'leaveData',
      host,
      service,
      copies: [{ path: this.to, old_folder_renamed_to: `${this.from}.moved` }],
    };
  }

  async end(): Promise<void> {
    await Promise.all(this.sessions.map(session => session.close()));
    this.m.remove();
  }
}

const activate: SessionOperation = {
  kind: 'activate',
  host,
  service,
  expected_digest: old,
  digest: BE_DIGEST,
};
const stage: SessionOperation = { kind: 'stage', host, digest: HOST_DIGEST };

const all: Moving[] = [];
afterEach(async () => {
  for (const one of all.splice(0)) await one.end();
});
function moving(...given: ConstructorParameters<typeof Machine>): Moving {
  const made = new Moving(...given);
  all.push(made);
  return made;
}

const files = (folder: string): string[] =>
  readdirSync(folder, { recursive: true, encoding: 'utf8' })
    .filter(name => !statSync(join(folder, name)).isDirectory())
    .sort();

describeOnMachines(shells, 'BE data that moves to another disk, on a machine with', shell => {
  it('is copied while the BE runs, and the copy gets no cluster_id until the BE has stopped', async () => {
    const one = moving(shell);
    const session = await one.session();
    await session.run(one.copy);
    expect(one.m.changes).toEqual([]);
    expect(files(one.to)).toEqual(['.starrocks-ha-copy', 'data/7/10042/0.dat', 'meta/CURRENT']);
    expect((await session.observe()).data_copies).toEqual([
      {
        path: one.to,
        old_folder: one.from,
        old_folder_renamed_to: `${one.from}.moved`,
        state: 'near',
        tablet_count: 7,
      },
    ]);
  });

  it('arrives as an exact copy, with hidden files, modes, times and links, and without files deleted meanwhile', async () => {
    const one = moving(shell);
    const session = await one.session();
    one.write('data/7/10043/gone.dat', 'x');
    await session.run(one.copy);
    rmSync(join(one.from, 'data/7/10043'), { recursive: true });
    one.write('.hidden/-n $(touch pwned) \\n é', 'hidden');
    one.write('data/7/10042/0.dat', 'ROWS');
    linkSync(join(one.from, 'data/7/10042/0.dat'), join(one.from, 'data/7/10042/1.dat'));
    symlinkSync('0.dat', join(one.from, 'data/7/10042/link'));
    chmodSync(join(one.from, 'meta'), 0o700);
    utimesSync(join(one.from, 'meta/CURRENT'), 1e9, 1e9);
    await session.run(one.move);
    expect(one.m.changes.map(words => words.split('|')[0])).toEqual(['stop']);
    const there = (path: string) => join(one.to, path);
    expect(files(one.to)).toEqual([...files(one.from), '.starrocks-ha-copy'].sort());
    expect(readFileSync(there('.hidden/-n $(touch pwned) \\n é'), 'utf8')).toBe('hidden');
    expect(readFileSync(there('data/7/10042/0.dat'), 'utf8')).toBe('ROWS');
    expect(statSync(there('data/7/10042/0.dat')).ino).toBe(
      statSync(there('data/7/10042/1.dat')).ino,
    );
    expect(readlinkSync(there('data/7/10042/link'))).toBe('0.dat');
    expect([
      statSync(there('meta')).mode & 0o777,
      lstatSync(there('meta/CURRENT')).mtimeMs,
    ]).toEqual([0o700, 1e12]);
    expect(existsSync(there('data/7/10043'))).toBe(false);
    expect(readFileSync(join(one.from, 'data/7/10042/0.dat'), 'utf8')).toBe('ROWS');
  });

  it('is closed to other accounts in the new folder from the first copy on, although the old folder is open', async () => {
    const one = moving(shell);
    chmodSync(one.from, 0o755);
    const session = await one.session();

    for (const operation of [stage, one.copy, one.move, activate]) {
      await session.run(operation);
      if (operation !== stage) expect(statSync(one.to).mode & 0o777, operation.kind).toBe(0o750);
    }
    expect(statSync(one.from).mode & 0o777).toBe(0o755);
  });

  it('is used from the new folder after the BE restarts, and the old folder is then renamed and kept', async () => {
    const one = moving(shell);
    const session = await one.session();
    for (const operation of [stage, one.copy, one.move, activate]) await session.run(operation);
    expect(one.m.changes.map(words => words.split('|')[0])).toEqual(['stop', 'compose']);
    expect(readFileSync(join(one.to, 'cluster_id'), 'utf8')).toBe('12345-4.1.8');
    one.m.container(service, BE_DIGEST, { mounts: `/opt/starrocks/be/storage ${one.to}\n` });
    // A killed run may have done this already.
    for (const operation of [one.leave, one.leave]) await session.run(operation);
    expect([existsSync(one.from), existsSync(join(one.to, '.starrocks-ha-copy'))]).toEqual([
      false,
      false,
    ]);
    expect(files(`${one.from}.moved`)).toEqual([
      'cluster_id',
      'data/7/10042/0.dat',
      'meta/CURRENT',
    ]);
  });

  it('has its old folder renamed also if the old path is a symbolic link', async () => {
    const one = moving(shell);
    const real = join(one.m.root, 'disk9');
    renameSync(one.from, real);
    symlinkSync(real, one.from);
    const session = await one.session();
    for (const operation of [stage, one.copy, one.move, activate]) await session.run(operation);
    one.m.container(service, BE_DIGEST, { mounts: `/opt/starrocks/be/storage ${one.to}\n` });
    await session.run(one.leave);
    expect([
      existsSync(one.from),
      existsSync(real),
      existsSync(`${real}.moved/cluster_id`),
    ]).toEqual([false, false, true]);
  });

  it('is not mounted together with its old folder, because StarRocks would find each tablet twice', async () => {
    const one = moving(shell);
    const also = {
      use: 'storage',
      host: one.from,
      container: '/opt/starrocks/be/storage-1',
    } as const;
    for (const be of one.m.host.be) Object.assign(be, { folders: [...be.folders, also] });
    const session = await one.session();
    for (const operation of [stage, one.copy, one.move]) await session.run(operation);
    const refused = await problemOf(session.run(activate));
    expect([refused.code, refused.detail?.join()]).toEqual([
      'E_DATA_MOVED',
      expect.stringContaining('both be mounted'),
    ]);
    expect(one.m.changes.filter(call => call.startsWith('compose'))).toEqual([]);
  });

  it('is not mounted from the new folder if the BE has run again since the final copy', async () => {
    const one = moving(shell);
    const session = await one.session();
    for (const operation of [stage, one.copy, one.move]) await session.run(operation);
    one.m.set(`box/${service}/started`, 'later');
    const refused = await problemOf(session.run(activate));
    expect([refused.code, refused.detail?.join()]).toEqual([
      'E_DATA_MOVED',
      expect.stringContaining(one.from),
    ]);
    expect(one.m.changes.filter(call => call.startsWith('compose'))).toEqual([]);
  });

  it('is not mounted from the new folder if the container is gone and the copy is incomplete', async () => {
    const one = moving(shell);
    const session = await one.session();
    for (const operation of [stage, one.copy]) await session.run(operation);
    rmSync(join(one.m.fake, 'box', service), { recursive: true });
    const refused = await problemOf(
      session.run({ ...activate, expected_digest: null } as SessionOperation),
    );
    expect([refused.code, one.m.changes]).toEqual(['E_DATA_MOVED', []]);
  });

  it("stays in use in the old folder if the run ends between the final copy and the BE's start", async () => {
    const one = moving(shell);
    const session = await one.session();
    await session.run(one.copy);
    await session.run(one.move);
    expect(readFileSync(join(one.m.fake, 'box', service, 'running'), 'utf8')).toBe('false\n');
    await session.close();
    expect(readFileSync(join(one.m.fake, 'box', service, 'running'), 'utf8')).toBe('true\n');
    // The next run copies what the BE has written since.
    one.write('data/7/10042/2.dat', 'more');
    const next = await one.session();
    await next.run(one.move);
    expect(readFileSync(join(one.to, 'data/7/10042/2.dat'), 'utf8')).toBe('more');
  });

  it('is copied in parts, so that a run that dies loses little: the next one copies the rest', async () => {
    const one = moving(shell);
    // Half a minute passes between any two looks at the clock.
    one.m.fakeCommand(
      'date',
      'now=$(($(cat "$FAKE/now" 2>/dev/null || echo 1000000000) + 30)); echo $now >"$FAKE/now"; echo $now',
    );
    const large = ['data/7/1/a.dat', 'data/7/1/b.dat', 'data/7/1/c.dat'];
    for (const path of large) {
      one.write(path, path);
      truncateSync(join(one.from, path), 600 * 2 ** 20);
    }
    const first = await one.session();
    const dies = (progress: string) => {
      throw new Error(progress);
    };
    await expect(first.run(one.copy, dies)).rejects.toThrow(/^\d+ % of 2 GiB$/);
    await first.close();
    const there = () => large.filter(path => existsSync(join(one.to, path)));
    const [path = ''] = there();
    const { ino } = statSync(join(one.to, path));
    expect(there()).toHaveLength(1);
    const next = await one.session();
    expect((await next.observe()).data_copies).toMatchObject([{ state: 'begun' }]);
    const said: string[] = [];
    await next.run(one.copy, progress => said.push(progress));
    expect(there()).toEqual(large);
    expect(said.length).toBeGreaterThan(0);
    expect(statSync(join(one.to, path)).ino).toBe(ino);
  });

  describe('is not moved, and the BE keeps running, when', () => {
    it.each([
      [
        'the new folder holds something',
        (one: Moving) => writeFile(one.to, 'other'),
        'is not empty',
      ],
      [
        'the old folder holds no data',
        (one: Moving) => rmSync(join(one.from, 'cluster_id')),
        'has no file cluster_id',
      ],
      ['the new folder holds the copy of another one', copyOfAnother, 'holds a copy of'],
    ])('%s', async (_, happens, says) => {
      const one = moving(shell);
      happens(one);
      const session = await one.session();
      const before = files(one.from);
      for (const operation of [one.copy, one.move]) {
        const refused = await problemOf(session.run(operation));
        expect([refused.code, refused.detail?.join()]).toEqual([
          'E_DATA_MOVED',
          expect.stringContaining(says),
        ]);
      }
      expect(one.m.changes).toEqual([]);
      expect(files(one.from)).toEqual(before);
    });

    it.each(['', 'another'])(
      'the disk with the copy is unmounted, and the mount point contains %j',
      async other => {
        const one = moving(shell);
        const session = await one.session();
        await session.run(one.copy);
        rmSync(one.to, { recursive: true });
        if (other !== '') writeFile(one.to, other);
        const refused = await problemOf(session.run(one.move));
        const says = other === '' ? 'is its disk mounted' : 'is not empty';
        expect([refused.code, refused.detail?.join()]).toEqual([
          'E_DATA_MOVED',
          expect.stringContaining(says),
        ]);
        expect([one.m.changes, existsSync(one.to)]).toEqual([[], other !== '']);
      },
    );

    it('the disk is unmounted while the data is copied', async () => {
      const one = moving(shell);
      one.m.fakeCommand(
        'date',
        'now=$(($(cat "$FAKE/now" 2>/dev/null || echo 1000000000) + 30)); echo $now >"$FAKE/now"; echo $now',
      );
      for (const name of ['a', 'b', 'c']) {
        one.write(`data/7/1/${name}.dat`, name);
        truncateSync(join(one.from, `data/7/1/${name}.dat`), 600 * 2 ** 20);
      }
      const session = await one.session();
      const unmounts = () => {
        rmSync(one.to, { recursive: true });
        mkdirSync(one.to);
      };
      const refused = await problemOf(session.run(one.copy, unmounts));
      expect([refused.code, refused.detail?.join()]).toEqual([
        'E_DATA_MOVED',
        expect.stringContaining('is its disk mounted'),
      ]);
      expect(readdirSync(one.to)).toEqual([]);
    });

    it('the last copy takes so long that StarRocks would soon copy its tablets elsewhere', async () => {
      const one = moving(shell);
      const session = await one.session();
      await session.run(one.copy);
      one.write('data/7/10042/2.dat', 'more');
      one.m.fakeCommand(
        'date',
        'now=$(($(cat "$FAKE/now" 2>/dev/null || echo 1000000000) + 400)); echo $now >"$FAKE/now"; echo $now',
      );
      const refused = await problemOf(session.run(one.move));
      expect([refused.code, refused.detail?.join()]).toEqual([
        'E_DATA_MOVED',
        expect.stringContaining('down for more than 630 s'),
      ]);
      expect(readFileSync(join(one.m.fake, 'box', service, 'running'), 'utf8')).toBe('true\n');
      expect(files(one.to)).not.toContain('cluster_id');
    });

    it('the new disk is too small', async () => {
      const one = moving(shell);
      one.m.fakeCommand(
        'df',
        'printf "Filesystem 1024-blocks Used Available Capacity Mounted on\\n/dev/sdb 1000 990 10 99%% /disk2\\n"',
      );
      const session = await one.session();
      const refused = await problemOf(session.run(one.copy));
      expect(refused.detail?.join()).toContain('/disk2 has too little room');
      expect(files(one.to)).toEqual(['.starrocks-ha-copy']);
    });
  });

  it("the same move operation also copies all of an FE's metadata, in a single step", async () => {
    const one = moving(shell);
    const meta = join(one.m.root, 'disk1/meta');
    const to = join(one.m.deploy, 'data/fe/meta');
    for (const [path, text] of Object.entries({
      'image/VERSION': 'clusterId=1',
      'image/ROLE': 'role=FOLLOWER',
      'bdb/0.jdb': 'x',
    })) {
      mkdirSync(dirname(join(meta, path)), { recursive: true });
      writeFileSync(join(meta, path), text);
    }
    one.m.container('starrocks-fe', old, { mounts: `/opt/starrocks/fe/meta ${meta}\n` });
    const session = await one.session();
    await session.run({
      kind: 'moveData',
      host,
      service: 'starrocks-fe',
      expected_digest: old,
      folders: [{ oldFolder: meta, newFolder: to }],
    });
    expect(files(to)).toEqual([...files(meta), '.starrocks-ha-copy'].sort());
  });
});

function writeFile(folder: string, name: string): void {
  mkdirSync(folder, { recursive: true });
  writeFileSync(join(folder, name), '');
}

function copyOfAnother(one: Moving): void {
  writeFile(one.to, '.starrocks-ha-copy');
  writeFileSync(join(one.to, '.starrocks-ha-copy'), 'from /disk9/be\naside /disk9/be.moved\n');
}

describeOnMachines(shells, 'BE data that somebody has moved by hand, on a machine with', shell => {
  /** @param damage what else has happened */
  async function activated(damage: (one: Moving) => void) {
    const one = moving(shell);
    mkdirSync(dirname(one.to), { recursive: true });
    renameSync(one.from, one.to);
    damage(one);
    const session = await one.session();
    await session.run(stage);
    return session.run(activate);
  }

  it.each<[string, (one: Moving) => void]>([
    ['is gone', () => undefined],
    ['is empty', one => mkdirSync(join(one.from, 'lost+found'), { recursive: true })],
  ])('is used by the restarted BE if the old folder %s', async (_, damage) => {
    await expect(activated(damage)).resolves.toBeUndefined();
  });

  it.each<[string, (one: Moving) => void]>([
    ['a part of it is still in the old folder', one => one.write('data/8/10043/0.dat', 'rows')],
    ['the new folder lacks the cluster id', one => rmSync(join(one.to, 'cluster_id'))],
  ])("blocks the BE's start with E_DATA_MOVED if %s", async (_, damage) => {
    expect((await problemOf(activated(damage))).code).toBe('E_DATA_MOVED');
  });
});
