import { afterEach, beforeEach, expect, test } from 'vitest';
import { applyStatement } from '#deploy/remote/starrocks/apply-statement.ts';
import type { VolumeSettings } from '#deploy/remote/starrocks/object-storage/storage-volume.ts';
import type { SqlRow } from '#deploy/remote/starrocks/session/rows.ts';
import { type Answer, type FakeFe, fakeFe } from '../fake-fe.ts';

let fe: FakeFe;
let volumes: { name: string; location: string; comment: string }[];
let byDefault: string | null;
let refusal: Answer | null;

beforeEach(async () => {
  [volumes, byDefault, refusal] = [[], null, null];
  fe = await fakeFe(answer);
});
afterEach(() => fe.close());

function answer(sql: string): Answer {
  const [, name = ''] = /`([^`]+)`/.exec(sql) ?? [];
  const volume = volumes.find(one => one.name === name);
  const [, comment = ''] = /COMMENT (?:= )?'([^']*)'/.exec(sql) ?? [];
  if (sql === 'SHOW STORAGE VOLUMES') return volumes.map(one => ({ 'Storage Volume': one.name }));
  if (sql.startsWith('DESC ')) return [describe(volume)];
  if (refusal !== null) return refusal;
  if (sql.startsWith('CREATE '))
    volumes.push({ name, location: /LOCATIONS = \('(.*?)'\)/.exec(sql)?.[1] ?? '', comment });
  if (sql.startsWith('ALTER ') && volume !== undefined) volume.comment = comment;
  if (sql.startsWith('SET ')) byDefault = name;
  return 'ok';
}

const describe = (volume: (typeof volumes)[number] | undefined): SqlRow => ({
  Location: volume?.location ?? '',
  IsDefault: String(volume?.name === byDefault),
  Comment: volume?.comment ?? '',
});

const settings = (more: Partial<VolumeSettings> = {}): VolumeSettings => ({
  location: 's3://lake/a',
  properties: { 'aws.s3.region': 'eu-central-1' },
  secrets: { 'aws.s3.access_key': 'id', 'aws.s3.secret_key': `it's "secret"\\ and long` },
  ...more,
});

const set = (volume: VolumeSettings) =>
  applyStatement(
    { connect: fe.connect, user: 'root', password: null, timeoutMs: 5000, volume },
    { kind: 'setVolume' },
    { limitMs: 0, pauseMs: 0 },
  );
const changes = () => fe.statements.filter(sql => !/^(SHOW|DESC)/.test(sql));

test('a volume is created, becomes the default, and is left alone from then on', async () => {
  expect(await set(settings())).toBe('done');
  expect(changes()).toEqual([
    expect.stringMatching(
      /^CREATE STORAGE VOLUME `default_volume` TYPE = S3 LOCATIONS = \('s3:\/\/lake\/a'\) COMMENT '[^']+' PROPERTIES \('enabled' = 'true', .*'aws.s3.region' = 'eu-central-1', .*'it\\'s \\"secret\\"\\\\ and long'\)$/,
    ),
    'SET `default_volume` AS DEFAULT STORAGE VOLUME',
  ]);
  expect(await set(settings())).toBe('already');
  // A run that only looks knows no secrets.
  expect(await set(settings({ secrets: null }))).toBe('already');
  expect(volumes[0]?.comment).not.toContain('secret');
});

test('a changed secret or property alters the existing volume', async () => {
  await set(settings());
  fe.statements.length = 0;
  const secrets = { 'aws.s3.access_key': 'id', 'aws.s3.secret_key': 'new' };
  expect(await set(settings({ secrets }))).toBe('done');
  expect(await set(settings())).toBe('already');
  expect(await set(settings({ secrets, properties: { 'aws.s3.region': 'us-west-2' } }))).toBe(
    'done',
  );
  expect(changes()).toEqual([
    expect.stringMatching(
      /^ALTER STORAGE VOLUME `default_volume` COMMENT = '[^']+', SET \(.*'new'\)$/,
    ),
    expect.stringMatching(
      /^ALTER STORAGE VOLUME `default_volume` COMMENT = '[^']+', SET \(.*'us-west-2'/,
    ),
  ]);
});

test('a default volume that somebody else made keeps its name', async () => {
  volumes = [
    { name: 'old', location: 's3://old/a', comment: '' },
    { name: 'mine', location: 's3://lake/a', comment: 'by hand' },
  ];
  byDefault = 'mine';
  await set(settings());
  expect(changes()).toEqual([expect.stringMatching(/^ALTER STORAGE VOLUME `mine` /)]);
});

test('a default volume with another location is reported as a conflict, and never replaced', async () => {
  volumes = [{ name: 'old', location: 's3://old/a', comment: '' }];
  byDefault = 'old';
  await expect(set(settings())).rejects.toMatchObject({
    problem: {
      code: 'E_SQL_CONFLICT',
      message: expect.stringContaining('the storage volume old is at s3://old/a'),
    },
  });
  expect(changes()).toEqual([]);
});

test('an error of StarRocks that quotes the secrets is shown without them', async () => {
  refusal = { error: `Storage params is not valid {"aws.s3.secret_key":"0123456789abcdef"}` };
  const error = await set(settings({ secrets: { 'aws.s3.secret_key': '0123456789abcdef' } })).catch(
    reason => reason,
  );
  expect(error.message).toContain('Storage params is not valid');
  expect(error.message).not.toContain('0123456789abcdef');
});
