import { readdirSync, readFileSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { transformSync } from 'esbuild';
import { beforeAll, describe, expect, it } from 'vitest';
import { COMMANDS } from '#deploy/cli/command-list.ts';
import { importGraph } from './import-graph.ts';

/** file → what it imports, from the sources themselves. */
let graph: Map<string, readonly string[]>;

const action = '.github/actions/deploy/src';

beforeAll(async () => {
  graph = await importGraph([`${action}/main.ts`]);
});

const [layerTable = ''] =
  /^\| group \| layer \|.*?\n\n/ms.exec(readFileSync(`${action}/README.md`, 'utf8')) ?? [];

/** The rows of the table of layers in the README, from top to bottom. Each links to a folder or a file. */
const layers = [...layerTable.matchAll(/\]\(([^)]+)\) \| (.*) \|$/gm)].map(
  ([, link = '', answers = '']) => ({
    path: join(action, link),
    isPure: answers.endsWith('Pure.'),
  }),
);

/** Returns the row of the innermost folder that holds this file, or -1. */
function layerOf(file: string): number {
  const depths = layers.map(({ path }) => (`${file}/`.startsWith(`${path}/`) ? path.length : 0));
  return Math.max(...depths) === 0 ? -1 : depths.indexOf(Math.max(...depths));
}

/** All sources, with those that only have types, which the bundler leaves out. */
const sources = (): string[] =>
  ['compiler', action].flatMap(root =>
    readdirSync(root, { recursive: true, encoding: 'utf8' })
      .filter(file => file.endsWith('.ts'))
      .map(file => `${root}/${file}`),
  );

const importsOf = (file: string): string[] =>
  [
    ...readFileSync(file, 'utf8').matchAll(/^(?:import|export)\b[^;'"]*?from '([.#][^']+\.ts)'/gm),
  ].map(([, path = '']) =>
    path.startsWith('#compiler/') ? path.slice(1) : join(dirname(file), path),
  );

/**
 * The names after `export function`, `export type` and the like, and those in `export { a }` or `export const { a }`.
 */
function exportsOf(file: string): Set<string> {
  const found = readFileSync(file, 'utf8').matchAll(
    /^export (?:[a-z]+\*? )*\{([^}]*)\}|^export (?:abstract |async )?[a-z]+\*? (\w+)/gm,
  );
  return new Set(
    [...found].flatMap(([, list = '', name]) => name ?? list.match(/\w+(?=\s*(?:,|$))/g) ?? []),
  );
}

const importers = (wanted: RegExp): string[] =>
  [...graph].filter(([, imports]) => imports.some(path => wanted.test(path))).map(([file]) => file);

/** What differs between two runs, or two machines, and needs no import. */
const impureGlobals = [
  'Date.now',
  'Math.random',
  'process',
  'fetch',
  'crypto',
  'performance',
  'globalThis',
  'setTimeout',
  'setInterval',
  'setImmediate',
];

/** Files of a folder that use one of these globals: esbuild knows them from what a file itself calls so. */
function users(folder: string, globals: readonly string[]): string[] {
  const define = Object.fromEntries(globals.map(name => [name, 'IMPURE']));
  return [...graph.keys()].filter(inFolder(folder)).filter(file => {
    if (!file.endsWith('.ts')) return false;
    const { code } = transformSync(readFileSync(file, 'utf8'), { loader: 'ts', define });
    return /\bIMPURE\b|new Date\(\)/.test(code);
  });
}

const inFolder = (folder: string) => (file: string) => file.startsWith(`${folder}/`);

describe('the source code', () => {
  it('includes both the compiler and the Action in the checked import graph', () => {
    expect([...graph.keys()].filter(inFolder('compiler')).length).toBeGreaterThan(10);
    expect([...graph.keys()].filter(inFolder(action)).length).toBeGreaterThan(10);
  });

  it('of the compiler imports nothing from the Action', () => {
    const strayed = [...graph].filter(
      ([file, imports]) => inFolder('compiler')(file) && imports.some(inFolder('.github')),
    );
    expect(strayed).toEqual([]);
  });

  it('of the compiler imports disk, network and process modules only in its command line', () => {
    const impure =
      /^(node:)?(fs|fs\/promises|net|http|https|child_process|os|process|timers|timers\/promises|dns|tls|worker_threads)$/;
    expect(
      importers(impure)
        .filter(inFolder('compiler'))
        .filter(file => !inFolder('compiler/command')(file)),
    ).toEqual([]);
  });

  it('of the compiler uses no clock, environment or randomness, and uses crypto only for hashes', () => {
    expect(importers(/^(node:)?crypto$/).filter(inFolder('compiler'))).toEqual([
      'compiler/emit/sha256.ts',
    ]);
    expect(
      users('compiler', ['Date', ...impureGlobals]).filter(
        file => !inFolder('compiler/command')(file),
      ),
    ).toEqual([]);
  });

  it("does no I/O and reads no clock in the folders that the README's layer table marks as pure", () => {
    const pure = layers.filter(({ isPure, path }) => isPure && path !== 'compiler');
    expect(pure.length).toBeGreaterThan(5);
    const impure =
      /^(node:)?(fs|fs\/promises|net|http|https|child_process|os|dns|tls|timers\/promises)$|^(ssh2|mysql2|zx|@actions\/)/;
    for (const { path } of pure) {
      expect(importers(impure).filter(inFolder(path))).toEqual([]);
      expect(users(path, impureGlobals)).toEqual([]);
    }
  });

  it("has every file in a layer of the README's table, and no empty layer", () => {
    expect(sources().filter(file => layerOf(file) < 0)).toEqual([]);
    const used = new Set(sources().map(layerOf));
    expect(layers.filter((_, row) => !used.has(row))).toEqual([]);
  });

  it('never imports from a higher layer', () => {
    const strayed = sources().flatMap(file =>
      importsOf(file)
        .filter(target => layerOf(target) < layerOf(file))
        .map(target => `${file} -> ${target}`),
    );
    expect(strayed).toEqual([]);
  });

  it('has no import cycle', () => {
    const done = new Set<string>();
    const circles: string[] = [];
    const visit = (file: string, way: readonly string[]): void => {
      if (way.includes(file)) circles.push([...way.slice(way.indexOf(file)), file].join(' -> '));
      if (done.has(file) || way.includes(file)) return;
      for (const target of importsOf(file)) visit(target, [...way, file]);
      done.add(file);
    };
    for (const file of sources()) visit(file, []);
    expect(circles).toEqual([]);
  });

  it('imports ssh2 only in remote/ssh/', () => {
    expect(importers(/^ssh2$/).filter(file => !inFolder(`${action}/remote/ssh`)(file))).toEqual([]);
  });

  it('imports mysql2 only in remote/starrocks/', () => {
    expect(
      importers(/^mysql2/).filter(file => !inFolder(`${action}/remote/starrocks`)(file)),
    ).toEqual([]);
  });

  it('imports @actions/core only in action/job.ts', () => {
    expect(importers(/^@actions\/core$/)).toEqual([`${action}/action/job.ts`]);
  });
});

describe('the sources', () => {
  it('have at most a dozen entries in src/', () => {
    expect(readdirSync(action).length).toBeLessThanOrEqual(12);
  });

  it("of the planner's rules and gates ask the view whether a node runs, and count no quorum themselves", () => {
    const rawFields = [
      ...['answersRequests', 'alive', 'last_heartbeat', 'health', 'restarts', 'listeners'],
      ...['metadata', 'storage', 'lost_folders', 'possibly_older_folders'],
      ...['joined_cluster_id', 'joining', 'founding', 'metadata_refused'],
    ];
    const field = String.raw`(?:(?<!\.)\.|\{ (?:\w+, )*)(?:${rawFields.join('|')})\b`;
    const witness = new RegExp(
      String.raw`${field}|\bcontainer\??\.state\b|\bisVoter\b|\bmajority\(`,
    );
    const samples = [
      'node.row?.alive',
      '({ id, alive }) =>',
      "machine.fe.metadata === 'whole'",
      'container?.state',
    ];
    expect(samples.filter(line => !witness.test(line))).toEqual([]);
    const reads = sources()
      .filter(file => /planner\/(rules|world\/gates)\//.test(file))
      .flatMap(file =>
        readFileSync(file, 'utf8')
          .split('\n')
          .flatMap(line =>
            witness.test(line.replace(/'[^']*'/g, '')) ? `${basename(file)}: ${line.trim()}` : [],
          ),
      );
    expect(reads).toEqual([]);
  });

  it('export no name twice', () => {
    const exporters = new Map<string, string[]>();
    for (const file of sources())
      for (const name of exportsOf(file))
        exporters.set(name, [...(exporters.get(name) ?? []), file]);
    expect(exporters.size).toBeGreaterThan(1000);
    expect([...exporters].filter(([, files]) => files.length > 1)).toEqual([]);
  });

  it('never compare one of their own sentences with a literal, so that each can be reworded', () => {
    const sentence = String.raw`\b(?:title|reason|hint|headline|problem\.message)`;
    const comparison = new RegExp(
      String.raw`${sentence}(?: [!=]== |\??\.(?:includes|startsWith|endsWith)\()'[^']*[a-z]{2}|[a-z]{2}/i?\.test\([\w.?]*${sentence}\)`,
    );
    expect(
      ["title === 'restart the leader'", '/podman/.test(docker.reason)'].map(line =>
        comparison.test(line),
      ),
    ).toEqual([true, true]);
    expect(
      sources().flatMap(file =>
        readFileSync(file, 'utf8')
          .split('\n')
          .filter(line => comparison.test(line)),
      ),
    ).toEqual([]);
  });

  it('spell no command by hand, so that each hint follows how the program was called', () => {
    // Digests of earlier versions cover the text in earlier-digests.ts.
    const exempt = ['compiler/base/command-text.ts', 'compiler/stored/earlier-digests.ts'];
    const byHand = new RegExp(
      String.raw`npm run|npx starrocks-ha|\bstarrocks-ha (${COMMANDS.map(one => one.name).join('|')})\b`,
    );
    const withoutComments = (file: string): string =>
      readFileSync(file, 'utf8').replace(/^\s*(\/\/|\/?\*).*/gm, '');
    expect(
      sources()
        .filter(file => byHand.test(withoutComments(file)))
        .toSorted(),
    ).toEqual(exempt);
  });

  it('contain no `...{` spread of an object literal, a trick that defeats the formatter', () => {
    expect(sources().filter(file => /\.\.\.\{/.test(readFileSync(file, 'utf8')))).toEqual([]);
  });
});

it('every Vitest project is run by an npm test script', async () => {
  const { scripts } = JSON.parse(readFileSync('package.json', 'utf8'));
  const { default: config } = await import('../vitest.config.ts');
  const kinds = config.test?.projects?.map(
    project => (project as { test: { name: string } }).test.name,
  );
  const projectsOf = (name: string) =>
    [...scripts[name].matchAll(/--project ([\w-]+)/g)].map(([, kind]) => kind);
  const shortcuts = ['test:ci', 'test:unit'];
  const parts = Object.keys(scripts).filter(
    name => /^test\b/.test(name) && !shortcuts.includes(name),
  );
  // `test:vm` starts Vitest from a program, which first builds the disk and closes the network.
  const [, projectOfVms] =
    /'--project',\s+'([\w-]+)'/.exec(readFileSync(scripts['test:vm'].split(' ')[2], 'utf8')) ?? [];
  expect([...parts.flatMap(projectsOf), projectOfVms].toSorted()).toEqual(kinds?.toSorted());
  // It adds these to `npm test`.
  expect(projectsOf('test:ci')).toEqual(projectsOf('test:equipped'));
  expect(projectsOf('test')).toEqual(expect.arrayContaining(projectsOf('test:unit')));
});
