// Runs a program from its TypeScript sources: `node compiler/run.mjs PROGRAM.ts [argument ...]`. To bundle them first takes
// a third of the time that a loader needs for the single files. Scripts, workflows and manuals are imported as their text.

import { mkdtempSync, readFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join, resolve } from 'node:path';
import { pathToFileURL } from 'node:url';
import { build } from 'esbuild';

const [program] = process.argv.splice(2, 1);
process.argv[1] = resolve(program);

const sources = {
  name: 'sources',
  setup({ onLoad, onResolve }) {
    // The bundle runs from another folder, so packages, and the folders that sources read, need full paths.
    onResolve({ filter: /^[^./#]/ }, ({ path, kind }) => {
      if (kind === 'entry-point') return null;
      return { path: path.startsWith('node:') ? path : import.meta.resolve(path), external: true };
    });
    onLoad({ filter: /\/(test\/.*|build)\.ts$/ }, ({ path }) => ({
      contents: readFileSync(path, 'utf8')
        .replaceAll('import.meta.dirname', JSON.stringify(dirname(path)))
        .replaceAll('import.meta.url', JSON.stringify(pathToFileURL(path).href)),
      loader: 'ts',
    }));
  },
};

const folder = mkdtempSync(join(tmpdir(), 'starrocks-ha-program-'));
const outfile = join(folder, 'program.mjs');
await build({
  entryPoints: [program],
  outfile,
  bundle: true,
  platform: 'node',
  target: 'node26',
  format: 'esm',
  loader: { '.sh': 'text', '.yml': 'text', '.md': 'text', '.lua': 'text' },
  plugins: [sources],
  sourcemap: 'inline',
  logLevel: 'error',
  // Once it runs, nothing reads it again, and a killed program leaves nothing behind.
  banner: {
    // An import here could have the name of something in the program.
    js: `process.getBuiltinModule('node:fs').rmSync(${JSON.stringify(folder)}, { recursive: true });`,
  },
});
process.setSourceMapsEnabled(true);
await import(pathToFileURL(outfile).href);
