import { beforeEach, describe, expect, it } from 'vitest';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import {
  NodeSecrets,
  readSecretsFiles,
  type SecretsFile,
} from '#deploy/remote/machine/settings/node-secrets.ts';
import { checkSecretsAreOneSet } from '#deploy/run/plan/secret-changes.ts';
import { cluster } from '../../../planner/plan/worlds.ts';

const [A, B, C] = [
  '10.0.0.1/starrocks-fe',
  '10.0.0.2/starrocks-fe',
  '10.0.0.3/starrocks-fe',
] as const;
const hostsWith = (variable: string) =>
  cluster([{}, {}, {}]).hosts.map(host => ({
    ...host,
    fe: host.fe && { ...host.fe, secrets: { PWD: variable } },
  }));

let files: Map<string, SecretsFile>;
const values = () => [...files.values()].map(file => file.get('PWD'));

function start(nodes: string[], value: string | null, { variable = 'LDAP', reverts = false } = {}) {
  const given = value === null ? {} : { [variable]: value };
  const secrets = new NodeSecrets(hostsWith(variable), given, reverts ? 'revert' : 'keep newer');
  secrets.addFiles(files);
  for (const node of nodes) files.set(node, secrets.fileFor(node));
  return secrets.changesAtStartOf(new Set(nodes));
}

const NOTHING = { changed: [], outdated: [], fresh: [], unknown: [] };

beforeEach(() => {
  files = new Map();
  start([A, B], 'first');
  start([A, B], 'second');
});

it('a new value is named, and no file keeps an earlier one', () => {
  expect(start([A, B], 'third')).toEqual({ ...NOTHING, changed: ['LDAP'], fresh: ['LDAP'] });
  expect(start([A, B], 'third')).toEqual(NOTHING);
  expect([...files.values()].flatMap(file => [...file]).join()).not.toMatch(/first|second/);
});

it('a container of an earlier definition gets new values, and keeps a secret that is no longer declared', () => {
  const secrets = new NodeSecrets(hostsWith('LDAP'), { LDAP: 'third' }, 'keep newer');
  secrets.addFiles(new Map([[A, new Map([...(files.get(A) ?? []), ['DROPPED', 'kept']])]]));

  expect(Object.fromEntries(secrets.fileForEarlierDefinition(A))).toMatchObject({
    PWD: 'third',
    DROPPED: 'kept',
  });
  expect(secrets.fileFor(A).has('DROPPED')).toBe(false);
});

it('a replaced value does not come back, also after a further change', () => {
  start([A, B], 'third');
  for (const old of ['first', 'second'])
    expect(start([A, B], old)).toEqual({ ...NOTHING, outdated: ['LDAP'] });
  expect(values()).toEqual(['third', 'third']);
});

it('a new node gets the newer value, and still knows the replaced one when the others have left', () => {
  start([C], 'first');
  for (const node of [A, B]) files.delete(node);
  expect([start([C], 'first').outdated, values()]).toEqual([['LDAP'], ['second']]);
});

it('a value with which a new node joins replaces that of the others, and the plan names that', () => {
  expect(start([C], 'third').changed).toEqual(['LDAP']);
  expect([start([C], 'second').outdated, values()]).toEqual([
    ['LDAP'],
    ['second', 'second', 'third'],
  ]);
  expect([start([A, B, C], 'third').outdated, values()]).toEqual([[], ['third', 'third', 'third']]);
});

it('a node that joins with the value of the others changes no secret', () => {
  expect(start([C], 'second')).toEqual(NOTHING);
});

describe('a user and its password', () => {
  const hosts = hostsWith('').map(host => ({
    ...host,
    fe: host.fe && { ...host.fe, secrets: { USR: 'USER', PWD: 'PASSWORD' } },
  }));
  const logins = () => [...files.values()].map(file => `${file.get('USR')}/${file.get('PWD')}`);

  function startWith(
    nodes: string[],
    login: string,
    policy: 'keep newer' | 'revert' = 'keep newer',
  ) {
    const [USER = '', PASSWORD = ''] = login.split('/');
    const secrets = new NodeSecrets(hosts, { USER, PASSWORD }, policy);
    secrets.addFiles(files);
    for (const node of nodes) files.set(node, secrets.fileFor(node));
    return checkSecretsAreOneSet(
      {
        ofNodes: secrets.changesAtStartOf(new Set(nodes)),
        ofBucket: NOTHING,
        waiting: [],
        scope: {},
      },
      'restart',
    );
  }

  beforeEach(() => {
    files = new Map();
    startWith([A, B], 'blue/january');
    startWith([A, B], 'green/february');
  });

  it('are never mixed: a replaced user with a new password is refused, until a person confirms it', () => {
    expect(startWith([A], 'blue/march')).toMatchObject({
      code: 'E_SECRET_OUTDATED',
      message: expect.stringContaining('a new secret in PASSWORD, and a replaced one in USER'),
      hint: expect.stringContaining('--revert-secrets'),
    });
    expect(logins()).toEqual(['green/february', 'green/february']);

    expect(startWith([A, B], 'blue/march', 'revert')).toBeNull();
    expect(startWith([A, B], 'blue/march')).toBeNull();
    expect(logins()).toEqual(['blue/march', 'blue/march']);
  });

  it('may change one at a time', () => {
    expect(startWith([A, B], 'green/march')).toBeNull();
    expect(logins()).toEqual(['green/march', 'green/march']);
  });

  it('reach a new node from one other node, while a change is cut off', () => {
    startWith([B], 'red/march');
    expect(startWith([C], 'blue/january')).toBeNull();
    expect(logins()).toEqual(['green/february', 'red/march', 'green/february']);
  });
});

it('a change that was cut off is not undone, and can be finished', () => {
  start([A], 'third');
  start([A, B], 'second');
  expect(values()).toEqual(['third', 'second']);
  start([A, B], 'third');
  expect(values()).toEqual(['third', 'third']);
});

it('after a person has gone back on purpose, the other value is the outdated one', () => {
  expect(start([A, B], 'first', { reverts: true }).changed).toEqual(['LDAP']);
  expect(start([A, B], 'first')).toEqual(NOTHING);
  expect([start([A, B], 'second').outdated, values()]).toEqual([['LDAP'], ['first', 'first']]);
});

it('a commit that names another variable can be reverted', () => {
  start([A, B], 'third', { variable: 'OTHER' });
  expect([start([A, B], 'second').changed, values()]).toEqual([['LDAP'], ['second', 'second']]);
});

it('a plan without the variable says that it cannot tell', () => {
  expect(start([A], null)).toEqual({ ...NOTHING, unknown: ['LDAP'] });
});

it('a failed read is not taken for a node without secrets', async () => {
  const exec = async () => ({
    exitCode: 1,
    stdout: 'secrets starrocks-fe \nsecrets starrocks-be \n',
    stderr: '',
  });
  await expect(readSecretsFiles({ exec }, hostsWith('LDAP')[0] as CompiledHost)).rejects.toThrow(
    'could not read',
  );
});
