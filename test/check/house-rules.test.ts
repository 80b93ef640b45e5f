import { readdirSync, readFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { transformSync } from 'esbuild';
import { beforeAll, describe, expect, it } from 'vitest';
import { importGraph } from './import-graph.ts';

/** file → what it imports, from the sources themselves. */
let graph: Map<string, readonly string[]>;

const action = '.github/actions/deploy/src';

beforeAll(async () => {
  graph = await importGraph([`${action}/main.ts`]);
});

/** The table of folders in the README, from top to bottom. */
const floors = [...readFileSync(`${action}/README.md`, 'utf8').matchAll(/^\| \[?`([^`]+?)\/?`.*? \| (.*) \|$/gm)].map(
  ([, folder = '', answers = '']) => ({ folder, isPure: /Pure\b/.test(answers) }),
);

/** All sources, with those that only have types, which the bundler leaves out. */
const sources = (): string[] =>
  ['compiler', action].flatMap(root =>
    readdirSync(root, { recursive: true, encoding: 'utf8' })
      .filter(file => file.endsWith('.ts'))
      .map(file => `${root}/${file}`),
  );

const importsOf = (file: string): string[] =>
  [...readFileSync(file, 'utf8').matchAll(/^(?:import|export)\b[^;'"]*?from '([.#][^']+\.ts)'/gm)].map(
    ([, path = '']) => (path.startsWith('#compiler/') ? path.slice(1) : join(dirname(file), path)),
  );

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

describe('the import graph', () => {
  it('holds the compiler and the Action', () => {
    expect([...graph.keys()].filter(inFolder('compiler')).length).toBeGreaterThan(10);
    expect([...graph.keys()].filter(inFolder(action)).length).toBeGreaterThan(10);
  });

  it('has a compiler that knows nothing of the Action', () => {
    const strayed = [...graph].filter(
      ([file, imports]) => inFolder('compiler')(file) && imports.some(inFolder('.github')),
    );
    expect(strayed).toEqual([]);
  });

  it('has a compiler whose command line alone knows disk, network, clock and environment', () => {
    const impure =
      /^(node:)?(fs|fs\/promises|net|http|https|child_process|os|process|timers|timers\/promises|dns|tls|worker_threads)$/;
    expect(
      importers(impure)
        .filter(inFolder('compiler'))
        .filter(file => !inFolder('compiler/command')(file)),
    ).toEqual([]);
  });

  it('has a compiler that asks no clock, environment or chance, and of cryptography takes only hashes', () => {
    expect(importers(/^(node:)?crypto$/).filter(inFolder('compiler'))).toEqual(['compiler/emit/sha256.ts']);
    expect(users('compiler', ['Date', ...impureGlobals]).filter(file => !inFolder('compiler/command')(file))).toEqual(
      [],
    );
  });

  it('has pure folders where the table says so', () => {
    const pure = floors.filter(({ isPure, folder }) => isPure && folder !== 'compiler');
    expect(pure.length).toBeGreaterThan(5);
    const impure =
      /^(node:)?(fs|fs\/promises|net|http|https|child_process|os|dns|tls|timers\/promises)$|^(ssh2|mysql2|zx|@actions\/)/;
    for (const { folder } of pure) {
      expect(importers(impure).filter(inFolder(`${action}/${folder}`))).toEqual([]);
      expect(users(`${action}/${folder}`, impureGlobals)).toEqual([]);
    }
  });

  it('runs from each folder only to those below it', () => {
    const rank = (file: string): number =>
      file.startsWith('compiler/')
        ? floors.length
        : floors.findIndex(({ folder }) => `${file}/`.startsWith(`${action}/${folder}/`));
    const strayed = sources().flatMap(file =>
      importsOf(file)
        // Files beside `main.ts` serve all folders.
        .filter(target => rank(target) >= 0 && rank(target) < rank(file))
        .map(target => `${file} -> ${target}`),
    );
    expect(strayed).toEqual([]);
    expect(sources().filter(file => file.split('/').length > 5 && rank(file) < 0)).toEqual([]);
  });

  it('has no circle', () => {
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

  it('lets ssh/ alone know ssh2', () => {
    expect(importers(/^ssh2$/).filter(file => !inFolder(`${action}/ssh`)(file))).toEqual([]);
  });

  it('lets starrocks/ alone know SQL', () => {
    expect(importers(/^mysql2/).filter(file => !inFolder(`${action}/starrocks`)(file))).toEqual([]);
  });

  it('lets action/job.ts alone know @actions/core', () => {
    expect(importers(/^@actions\/core$/)).toEqual([`${action}/action/job.ts`]);
  });
});

it('every kind of test belongs to a command', async () => {
  const { scripts } = JSON.parse(readFileSync('package.json', 'utf8'));
  const { default: config } = await import('../vitest.config.ts');
  const kinds = config.test?.projects?.map(project => (project as { test: { name: string } }).test.name);
  const run = Object.entries<string>(scripts).filter(([name]) => /^test\b/.test(name));
  const named = run.flatMap(([, command]) => [...command.matchAll(/--project ([\w-]+)/g)].map(([, kind]) => kind));
  expect(named.toSorted()).toEqual(kinds?.toSorted());
});
