// Runs a program from its TypeScript sources: `node compiler/run.mjs PROGRAM.ts [argument ...]`. Node strips the types. This
// file only lets it import scripts, workflows and manuals as their text.

import { readFileSync } from 'node:fs';
import { enableCompileCache, registerHooks } from 'node:module';
import { resolve } from 'node:path';
import { pathToFileURL } from 'node:url';

registerHooks({
  load(url, context, nextLoad) {
    if (!/\.(sh|yml|md|lua)$/.test(url)) return nextLoad(url, context);
    const text = readFileSync(new URL(url), 'utf8');
    return {
      format: 'module',
      source: `export default ${JSON.stringify(text)}`,
      shortCircuit: true,
    };
  },
});
enableCompileCache(resolve(import.meta.dirname, '../node_modules/.cache/node'));

const [program] = process.argv.splice(2, 1);
process.argv[1] = resolve(program);
await import(pathToFileURL(process.argv[1]).href);
