import { execFileSync } from 'node:child_process';
import { randomBytes } from 'node:crypto';
import {
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  statSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join } from 'node:path';
import { describe, expect, it, onTestFinished } from 'vitest';
import {
  downloadDecrypted,
  uploadEncrypted,
} from '#deploy/features/backup/bucket/encrypted-archive.ts';
import { writeMetadataImage } from '#deploy/remote/machine/releases/metadata-image.ts';
import { shBlock } from '../../../check/examples.ts';
import {
  bucketFor,
  clusterWithBucket,
  desired,
  disks,
  fe,
  manifests,
  restored,
  run,
  secrets,
  starrocks,
} from './cluster-with-bucket.ts';

clusterWithBucket();

const fetched = (dryRun = false) => restored({ task: 'metadata' }, { dryRun });

async function backUp() {
  await run();
  const [{ name = '', metadata } = {}] = await manifests();
  const bucket = bucketFor(desired.cluster);
  const parts = (await bucket.names(`${name}/`)).filter(one => one.includes('metadata'));
  return {
    name,
    metadata,
    bucket,
    parts,
    on: (address: string) => `${disks.meta(address)}.backup-${name}`,
  };
}

describe('the FE metadata in a backup', () => {
  it("is restored byte for byte beside the FE's meta folder, without any SQL", async () => {
    disks.content = randomBytes(9 * 2 ** 20);
    const { metadata, on } = await backUp();
    expect(metadata).toMatchObject({ host: '10.0.0.1', image: 101, parts: 3 });
    fe.statements.length = 0;
    expect([(await fetched(true)).outcome, existsSync(on('10.0.0.1'))]).toEqual(['differs', false]);
    const report = await fetched();
    expect([report.outcome, report.problems, fe.statements]).toEqual(['changed', [], []]);
    expect(report.dangers.join()).toContain(
      'BEs delete every table and partition that is newer than the backup',
    );
    expect(report.dangers.join()).toContain('acknowledges writes that it loses');
    expect(readFileSync(`${on('10.0.0.1')}/image/v2/image.101`).equals(disks.content)).toBe(true);
    expect(statSync(on('10.0.0.1')).mode & 0o777).toBe(0o700);
  });

  it("can be decrypted with OpenSSL and the bucket's secret key, and with no other key", async () => {
    const { bucket, parts } = await backUp();
    const cwd = mkdtempSync(join(tmpdir(), 'starrocks-ha-image-'));
    onTestFinished(() => rmSync(cwd, { recursive: true }));
    for (const part of parts)
      writeFileSync(join(cwd, basename(part)), await bucket.readBytes(part));
    const command = `${shBlock('restore.md', 'openssl enc').trim()} && cat image/v2/image.101`;
    const opened = (KEY: string) =>
      execFileSync('sh', ['-c', command], {
        cwd,
        env: { ...process.env, KEY },
        encoding: 'utf8',
        stdio: 'pipe',
      });
    expect(opened(secrets.BACKUP_KEY)).toBe('the key of a catalog');
    expect(() => opened('the key of a colleague')).toThrow();
  });

  it('is restored to another machine if the original machine is lost', async () => {
    const { on } = await backUp();
    disks.down.add('10.0.0.1');
    rmSync(dirname(disks.meta('10.0.0.2')), { recursive: true });
    expect((await fetched()).headline).toMatch(/ on 10\.0\.0\.2$/);
    expect(readFileSync(`${on('10.0.0.2')}/image/ROLE`, 'utf8')).toBe('10.0.0.1');
  });

  it('is not restored over an existing folder', async () => {
    await backUp();
    await fetched();
    expect((await fetched()).problems).toMatchObject([
      { message: expect.stringContaining('is there already') },
    ]);
  });

  it('is not restored if one of its objects is corrupted', async () => {
    const { bucket, parts } = await backUp();
    const [part = ''] = parts;
    await bucket.write(part, (await bucket.readBytes(part)).fill(0, 40, 48));
    expect(await fetched()).toMatchObject({
      headline: expect.stringMatching(/ could not be restored$/),
      problems: [{ code: 'E_METADATA' }],
    });
    expect(readdirSync(dirname(disks.meta('10.0.0.1')))).toEqual(['meta']);
  });

  it('is rejected if its objects were replaced by those of another backup', async () => {
    const place = {
      bucket: bucketFor(desired.cluster),
      objectNamePrefix: 'a/metadata',
      encryptionKey: 'k',
    };
    const archive = async function* (text: string) {
      yield Buffer.from(text);
    };
    const sealed = await uploadEncrypted(archive('of monday'), place);
    await uploadEncrypted(archive('of tuesday'), place);
    const read = async () => {
      for await (const _chunk of downloadDecrypted(sealed, place));
    };
    await expect(read()).rejects.toThrow('cannot be read');
  });

  it('is not put in place on the machine if the archive is truncated between two files', async () => {
    disks.checkpoint();
    const [host] = desired.hosts;
    if (host === undefined) throw new Error('no host');
    const meta = disks.meta(host.address);
    const cut = async function* () {
      yield execFileSync('tar', ['-C', meta, '-cf', '-', 'image/v2', 'image/ROLE']);
    };
    const writing = writeMetadataImage(
      { host, connection: disks.connection(host.address) },
      `${meta}.backup-1`,
      cut(),
    );
    await expect(writing).rejects.toThrow('the archive is cut off');
    expect(existsSync(`${meta}.backup-1`)).toBe(false);
  });
});

it.each([
  [
    'writes no new image',
    () => Object.assign(disks, { isStuck: true }),
    'no FE has written a new image within 0 s',
  ],
  [
    'refuses to write an image',
    () =>
      Object.assign(starrocks, {
        refuse: (sql: string) => (sql.endsWith('IMAGE') ? 'Access denied' : undefined),
      }),
    'Access denied',
  ],
])(
  'a backup keeps the data but fails for lack of FE metadata if StarRocks %s',
  async (_, trouble, why) => {
    disks.checkpoint();
    trouble();
    const report = await run();
    expect([report.outcome, report.problems.map(({ message }) => message)]).toEqual([
      'failed',
      [`The metadata of the FEs is not in the backup: ${why}.`],
    ]);
    const [manifest] = await manifests();
    expect([Object.keys(manifest?.databases ?? {}), manifest?.metadata]).toEqual([
      ['sales', 'hr'],
      undefined,
    ]);
    expect((await fetched()).problems).toMatchObject([
      { message: expect.stringContaining('has no metadata') },
    ]);
  },
);
