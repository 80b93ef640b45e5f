import { spawnSync } from 'node:child_process';
import {
  chmodSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { afterEach, beforeEach, expect, it } from 'vitest';
import { describeInLab } from '../../lab/describe-in-lab.ts';

const UID = 4711;

let folder: string;
beforeEach(() => {
  folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-mounts-'));
  chmodSync(folder, 0o755);
  write('container/be/conf/be.conf');
});
afterEach(() => rmSync(folder, { recursive: true }));

function write(...paths: readonly string[]): void {
  for (const path of paths) {
    mkdirSync(dirname(join(folder, path)), { recursive: true });
    writeFileSync(join(folder, path), '');
  }
}

const owner = (path: string): number => statSync(join(folder, path)).uid;

/** Starts a BE that prints its user. @param mounts arguments of `mount --bind`; all of them lie on one file system */
function start(...mounts: readonly string[]): readonly [user: string | undefined, errors: string] {
  const script = [
    ...mounts.map(mount => `mount --bind ${mount}`),
    `exec bash "$0" ${UID} be id -u`,
  ].join(' && ');
  const { stdout, stderr } = spawnSync(
    'unshare',
    ['--mount', 'sh', '-c', script, join(process.cwd(), 'compiler/scripts/as-user.sh')],
    {
      cwd: folder,
      encoding: 'utf8',
      env: { ...process.env, STARROCKS_ROOT: join(folder, 'container') },
    },
  );
  return [stdout.split('\n').at(-2), stderr];
}

// Only root can mount, and give files to another user.
describeInLab('a node that does not run as root, with extra mounts from cluster.yaml', () => {
  it('starts with a conf file that is mounted read-only, and owns the other conf files', () => {
    write('machine/hdfs-site.xml', 'container/be/conf/hdfs-site.xml');
    expect(start('-r machine/hdfs-site.xml container/be/conf/hdfs-site.xml')).toEqual([
      `${UID}`,
      '',
    ]);
    expect(owner('container/be/conf/be.conf')).toBe(UID);
  });

  it('does not change the owner of files and folders mounted from the machine', () => {
    write(
      'machine/keystore',
      'container/be/conf/keystore',
      'machine/hadoop/more/site',
      'container/be/conf/hadoop/x',
    );
    const mounts = [
      'machine/keystore container/be/conf/keystore',
      'machine/hadoop container/be/conf/hadoop',
    ];
    expect(start(...mounts)).toEqual([`${UID}`, '']);
    const own = [
      'machine/keystore',
      'machine/hadoop',
      'machine/hadoop/more',
      'machine/hadoop/more/site',
    ];
    expect(own.map(owner)).toEqual([0, 0, 0, 0]);
  });

  it("writes its user into the container's /etc/passwd, and never into that of the machine", () => {
    write('machine/passwd', 'container/etc/passwd');
    start('machine/passwd container/etc/passwd');
    expect(readFileSync(join(folder, 'machine/passwd'), 'utf8')).toBe('');
    start();
    expect(readFileSync(join(folder, 'container/etc/passwd'), 'utf8')).toContain(
      `starrocks-${UID}:x:${UID}:`,
    );
  });

  it('still owns its data, also on a disk that is mounted inside the storage', () => {
    write('machine/storage/cache/x', 'machine/ssd/block', 'container/be/storage/x');
    start('machine/storage container/be/storage', 'machine/ssd container/be/storage/cache');
    expect(['machine/storage', 'machine/ssd/block'].map(owner)).toEqual([UID, UID]);
  });
});
