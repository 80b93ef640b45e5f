import { spawnSync } from 'node:child_process';
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { basename, dirname, join, relative } from 'node:path';
import * as fc from 'fast-check';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import { compile } from '#compiler/compile.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { destroyCommands } from '#deploy/features/destroy/destroy-commands.ts';
import { filledFoldersOf } from '#deploy/planner/world/disks/filled-folders.ts';
import { nodeServicesOf } from '#deploy/planner/world/nodes/placement.ts';

let top = '';
let root = '';
beforeEach(() => {
  top = mkdtempSync(join(tmpdir(), 'destroy-'));
  root = join(top, 'machine');
});
afterEach(() => rmSync(top, { recursive: true }));

function write(path: string, text = ''): void {
  mkdirSync(dirname(join(root, path)), { recursive: true });
  writeFileSync(join(root, path), text, { mode: 0o755 });
}

function compiled(ofHost: string, more = ''): ClusterJson {
  const text = `cluster: shop
starrocks: { version: 4.1.8 }
master_host: 127.0.0.77
hosts: [{ address: 127.0.0.77, deploy_dir: ${root}/home, ${ofHost} }]
${more || 'default_replication_num: 1'}
`;
  const { files, diagnostics } = compile({ file: 'cluster.yaml', text, previous: null });
  expect(diagnostics.filter(({ code }) => code.startsWith('E_'))).toEqual([]);
  return JSON.parse(files?.get('cluster.json')?.text ?? '');
}

/** The folders that the machine's containers mount. */
let mounted: readonly string[] = [];

/** Returns the text of a file of the cluster with this id. */
const textOf = (path: string, id: string): string =>
  ({ cluster_id: `${id}-4.1.8`, VERSION: `#Mon\nclusterId=${id}\n`, member: `${id}\n` })[
    basename(path)
  ] ?? 'x';

const MARKER = '{"cluster":"shop","repository":""}';

const recordAsOwn = (paths: readonly string[]): void =>
  write('home/state/own-paths', paths.map(path => `${root}/${path}\n`).join(''));

/**
 * Lays out a machine that was deployed into empty folders, with these further files.
 * @param copies the folders that operations have made since
 */
function deployed(
  ofHost: string,
  paths: readonly string[],
  copies: readonly string[] = [],
): ClusterJson {
  const cluster = compiled(ofHost);
  for (const { path } of cluster.hosts[0]?.files ?? [])
    for (const folder of ['home', 'home/.staged/1']) write(`${folder}/${path}`, path);
  for (const path of ['home/.lock', 'home/state/be/member', ...paths])
    write(path, textOf(path, '7'));
  mounted = cluster.hosts
    .flatMap(nodeServicesOf)
    .flatMap(({ folders }) => folders.map(({ host }) => host));
  write('home/state/deployed.json', MARKER);
  const folders = cluster.hosts.flatMap(filledFoldersOf).map(({ path }) => relative(root, path));
  recordAsOwn([...folders, ...copies].map(path => `${path}/`));
  return cluster;
}

/** Runs the printed commands here, with an `ssh` and a `docker` that reach nothing. */
function destroy(cluster: ClusterJson) {
  write('../bin/ssh', '#!/bin/sh\nshift\nexec "$@"\n');
  write(
    '../bin/docker',
    `#!/bin/sh\n[ "$1" != inspect ] || exec cat ${top}/mounts\necho "$*" >>${top}/docker\n`,
  );
  write('../mounts', mounted.map(path => `/in/container ${path}\n`).join(''));
  const env = { PATH: `${top}/bin:${process.env['PATH']}` };
  const { status, stdout, stderr } = spawnSync('sh', {
    input: destroyCommands(cluster, []),
    env,
    encoding: 'utf8',
  });
  const left = readdirSync(root, { recursive: true, withFileTypes: true }).flatMap(one =>
    one.isFile() ? relative(root, join(one.parentPath, one.name)) : [],
  );
  const said = `${stdout}${stderr}`.replaceAll(`${root}/`, '').split('\n').filter(Boolean);
  return { status, said: said.sort(), left: left.sort() };
}

const onDisks = (): string =>
  `be: { storage: [{ path: ${root}/disk }] }, folders: { fe_meta: ${root}/meta, fe_log: ${root}/logs, be_spill: ${root}/spill }`;

const OTHER_FOLDERS = [
  ...[
    'home',
    'home/data',
    'home/data/fe',
    'home/data/be',
    'home/log',
    'home/log/be',
    'home/conf/fe',
    'home/state',
  ],
  ...[
    'home/data/fe/meta.moved-by-me',
    'home/data/fe/meta.copy-of-ann',
    'home/data/be/storage.moved',
    'beside',
  ],
];
const NAMES_OF_NODES = [
  'data/PG_VERSION',
  'tmp/report',
  'meta/notes',
  'image/logo.png',
  'bdb/1.jdb',
  'fe.log',
];
const OTHER_NAMES = [
  'meta.bak/image/VERSION',
  'orders export.csv',
  '.hidden',
  'be-notes',
  'data.old/1',
  '-rf',
  '*',
];

const machineWithOtherFiles = fc.record({
  isOnDisks: fc.boolean(),
  isUsed: fc.boolean(),
  wereFilledBefore: fc.boolean(),
  strays: fc.array(
    fc.record({ at: fc.nat(1000), name: fc.constantFrom(...NAMES_OF_NODES, ...OTHER_NAMES) }),
    {
      minLength: 30,
      maxLength: 60,
    },
  ),
});

describe.runIf(process.platform === 'linux')('the commands of `destroy`', () => {
  it('leave no folder of a cluster that has its folders to itself', () => {
    const own = [
      'data/fe/meta/bdb/0.jdb',
      'data/fe/meta/image/VERSION',
      'data/fe/meta.copy-1/image/VERSION',
      'data/fe/state/member',
      'data/fe/plugins/audit/a.jar',
      'data/be/storage/cluster_id',
      'data/be/storage/.testfile',
      'log/be/be.out',
    ];
    const cluster = deployed(
      '',
      [...own, 'state/be-1/peers'].map(path => `home/${path}`),
      ['home/data/fe/meta.copy-1', 'home/state/be-1'],
    );
    expect(destroy(cluster)).toEqual({ status: 0, said: [], left: [] });
    expect(readdirSync(root)).toEqual([]);
  });

  it('delete the data on other disks with its copies, logs and spilled rows', () => {
    const cluster = deployed(
      onDisks(),
      [
        ...['cluster_id', 'data/0/1/a.dat', 'starrocks-ha-moved.aside-1/cluster_id'].map(
          path => `disk/${path}`,
        ),
        ...[
          'disk.state/member',
          'disk.moved/cluster_id',
          'spill/data/1',
          'logs/fe.audit.log.20260101-1',
        ],
        ...['', '.copy-1-4.1.7', '.aside-1-rejoin', '.moved-older'].map(
          end => `meta${end}/image/VERSION`,
        ),
      ],
      [
        'disk/starrocks-ha-moved.aside-1',
        'disk.moved',
        'meta.copy-1-4.1.7',
        'meta.aside-1-rejoin',
        'meta.moved-older',
      ],
    );
    write('disk.retired', MARKER);
    expect(destroy(cluster)).toEqual({ status: 0, said: [], left: [] });
  });

  it("keep and list other people's files in every folder", () => {
    const theirs = [
      'disk/exports 2026.csv',
      'disk/tmp/report',
      'home/.ssh/authorized_keys',
      'home/conf/nginx.conf',
      'home/data/photos/1.jpg',
      'home/state/terraform',
      'logs/syslog',
      'meta.aside-1-rejoin/notes',
      'spill/scratch',
    ];
    const cluster = deployed(onDisks(), [
      ...theirs,
      'disk/cluster_id',
      'meta.aside-1-rejoin/image/VERSION',
    ]);
    recordAsOwn(['disk/cluster_id', 'meta.aside-1-rejoin/', 'logs/', 'spill/']);
    const { status, said, left } = destroy(cluster);
    expect([status, left]).toEqual([0, theirs]);
    expect(said).toEqual(theirs.map(path => `This stays: ${path.split('/', 2).join('/')}`));
  });

  it('keep what a storage folder inside of `deploy_dir` held before its BE', () => {
    const theirs = 'home/data/be/storage/tmp/notes';
    const cluster = deployed('', [theirs, 'home/data/be/storage/cluster_id']);
    recordAsOwn(['home/data/be/storage/cluster_id']);
    expect(destroy(cluster)).toMatchObject({ status: 0, left: [theirs] });
  });

  it("keep a person's copies of the cluster's data, whatever their names", () => {
    const copies = [
      '.aside-1-rejoin',
      '.copy-20260101T000000Z-4.1.8',
      '.copy',
      '.copying',
      '.moved',
    ];
    const theirs = [
      'disk.moved/cluster_id',
      'disk.retired',
      'home/state/be-2/member',
      ...copies.map(end => `meta${end}/image/VERSION`),
    ];
    expect(destroy(deployed(onDisks(), theirs))).toMatchObject({ status: 0, left: theirs });
  });

  it('list the data of a machine without a record, and delete its secrets', () => {
    const data = [
      'disk/cluster_id',
      'disk/data/0',
      'logs/fe.log',
      'meta/image/VERSION',
      'spill/data/1',
    ];
    const cluster = deployed(onDisks(), [...data, 'home/state/be/secrets']);
    rmSync(join(root, 'home/state/own-paths'));
    const said = data.map(path => `This stays: ${path.split('/', 2).join('/')}`);
    expect(destroy(cluster)).toEqual({ status: 0, said, left: data });
  });

  it('delete nothing in a folder that no node has used, or that has the id of another cluster', () => {
    const theirs = [
      'disk/data/PG_VERSION',
      'logs/fe.log',
      'meta/bdb/0.jdb',
      'meta/image/VERSION',
      'spill/data/1',
    ];
    const cluster = deployed(onDisks(), theirs);
    write('meta/image/VERSION', textOf('VERSION', '8'));
    mounted = [];
    expect(destroy(cluster)).toMatchObject({ status: 0, left: theirs });
  });

  it('keep the file of an adopted container that has the name of a compiled one', () => {
    const cluster = deployed('', []);
    write('home/conf/fe/fe.conf', 'written by hand');
    expect(destroy(cluster)).toEqual({
      status: 0,
      said: ['This stays: home/conf'],
      left: ['home/conf/fe/fe.conf'],
    });
  });

  it("delete all of the cluster, and keep and list other people's files, wherever these are", async () => {
    await fc.assert(
      fc.property(machineWithOtherFiles, ({ isOnDisks, isUsed, wereFilledBefore, strays }) => {
        rmSync(root, { recursive: true, force: true });
        const [meta, storage, log] = isOnDisks
          ? ['meta', 'disk', 'logs']
          : ['home/data/fe/meta', 'home/data/be/storage', 'home/log/fe'];
        const data = [
          `${meta}/bdb/0.jdb`,
          `${meta}/image/VERSION`,
          `${storage}/data/0/1.dat`,
          `${storage}/cluster_id`,
        ];
        const emptyAtFirst = wereFilledBefore
          ? []
          : ['home/log/fe', 'home/log/be', ...(isUsed ? [log, 'spill'] : [])];
        const inUse = [...emptyAtFirst, ...(isUsed ? [meta, storage] : [])];
        const logs = wereFilledBefore ? [] : [`${log}/fe.log`];
        const cluster = deployed(isOnDisks ? onDisks() : '', isUsed ? [...data, ...logs] : []);
        if (wereFilledBefore) recordAsOwn([`${meta}/`, `${storage}/`]);
        if (!isUsed) mounted = [];
        const folders = [meta, storage, log, 'spill', `${storage}.state`, ...OTHER_FOLDERS];
        const theirs = strays.flatMap(({ at, name }) => {
          const folder = folders[at % folders.length] ?? '';
          const path = `${folder}/${name}`;
          // Only the names of a node, in a folder that the node has had to itself, are not for other people.
          const isTaken = inUse.some(used => NAMES_OF_NODES.some(one => path === `${used}/${one}`));
          return isTaken ? [] : path;
        });
        theirs.push(
          `${meta}.copy-of-bob/image/VERSION`,
          ...(wereFilledBefore ? ['spill/data/export.csv'] : []),
        );
        for (const path of theirs) write(path, textOf(path, '7'));
        const { status, said, left } = destroy(cluster);
        expect([status, left]).toEqual([0, [...new Set(theirs)].sort()]);
        const listed = said.map(line => `${line.replace('This stays: ', '')}/`);
        const isDeclared = (path: string) =>
          path.startsWith('home/') || (isOnDisks && !path.startsWith('beside/'));
        expect(
          left.filter(path => isDeclared(path) && !listed.some(one => `${path}/`.startsWith(one))),
        ).toEqual([]);
        expect(listed.filter(one => !left.some(path => `${path}/`.startsWith(one)))).toEqual([]);
      }),
      { numRuns: 10 },
    );
  });

  it('delete nothing on a machine of another cluster', () => {
    const cluster = deployed(onDisks(), ['disk/cluster_id']);
    write('home/state/deployed.json', '{"cluster":"shop-2","repository":""}');
    expect(destroy(cluster)).toMatchObject({
      status: 1,
      said: ['shop is not deployed on 127.0.0.77: nothing was deleted.'],
      left: expect.arrayContaining(['disk/cluster_id', 'home/.env']),
    });
  });

  it('remove adopted containers, which Compose does not know', () => {
    const cluster = deployed('', []);
    write('home/state/adopted', 'starrocks-fe 0a1b digest\n');
    destroy(cluster);
    expect(readFileSync(join(top, 'docker'), 'utf8')).toMatch(/ down\nrm -f 0a1b\n$/);
  });

  it('say that the tables of a cluster on object storage stay in its bucket', () => {
    const bucket =
      'shared_data: { location: s3://lake/sr, properties: { aws.s3.region: us-east-1, aws.s3.use_instance_profile: "true" } }';
    expect(destroyCommands(compiled('', bucket), [])).toContain(
      '# These stay:\n# - all tables, in s3://lake/sr\n',
    );
  });
});
