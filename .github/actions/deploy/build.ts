/**
 * Bundles the Action into dist/: `npm run bundle`. The same bytes on every
 * machine: ssh2's optional native addons, which npm may or may not have built, are left out.
 */
import { execFileSync } from 'node:child_process';
import { mkdir, readFile, writeFile } from 'node:fs/promises';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';
import standalone from 'ajv/dist/standalone/index.js';
import { build, type Plugin, transform } from 'esbuild';
import { CLUSTER_SCHEMAS } from '#compiler/schema/cluster-validators.ts';
import { newSchemaCompiler } from '#compiler/schema/compile-schema.ts';
import { VERSION } from '#deploy/base/version.ts';
import { sealProgram } from '#deploy/features/install/sealed-program.ts';

const here = dirname(fileURLToPath(import.meta.url));
const root = join(here, '../../..');

/** Also leaves out `cardinal`, which mysql2 would load from a node_modules in the repository, and run with the secrets. */
const noNative: Plugin = {
  name: 'no-native',
  setup({ onResolve, onLoad }) {
    onResolve({ filter: /\.node$|^(cpu-features|cardinal)$/ }, ({ path }) => ({
      path,
      namespace: 'no-native',
    }));
    onLoad({ filter: /.*/, namespace: 'no-native' }, () => ({
      contents: "throw new Error('native addons are not bundled')",
      loader: 'js',
    }));
  },
};

/**
 * A third of all that the libraries bring, and every start would read it: `fetch` of @actions/http-client, and tables of
 * mysql2 for Amazon's certificates and for texts that are not UTF-8. This program uses none of them.
 */
const unused: Plugin = {
  name: 'unused',
  setup({ onLoad }) {
    const filter =
      /\/node_modules\/(undici\/index\.js|aws-ssl-profiles\/.*|iconv-lite\/encodings\/tables\/.*)$/;
    onLoad({ filter }, () => ({ contents: 'module.exports = {};', loader: 'js' }));
  },
};

const LATE_IMPORT = join(here, 'src/base/late-import.ts');

/** These files load the others. */
const LOADS_EARLY = /[\\/](late-import|command-text|shell-words)\.ts$/;

/** esbuild's helper functions, and the exports that it defines with them. */
const ESBUILD_EXPORTS =
  /^.*?\nvar stdin_exports = \{\};\n(?:__export\(stdin_exports, \{(.*?)\}\);\n)?module\.exports = .*?;\n/s;

const ESBUILD_IMPORT = /^var (import_\w+) = (__toESM\()?require\(("[^"]+")\).*;$/gm;

/**
 * Turns a source file into a module with one export: the function `$`, which runs the file at its first call and returns
 * the file's exports. esbuild would otherwise lift the functions of all files into one scope, and Node would create them
 * all at every start.
 */
async function asLateModule(source: string): Promise<string> {
  const { code } = await transform(source, { loader: 'ts', format: 'cjs' });
  if (/\bimport\("/.test(code)) throw new Error('Use no import(): all modules load late anyway.');

  const imports: string[] = [];
  const lateNames = new Set<string>();
  const statements = code.replace(ESBUILD_IMPORT, (_, name, isDefault, specifier) => {
    const path: string = JSON.parse(specifier);
    if (LOADS_EARLY.test(path)) {
      imports.push(`import * as ${name} from ${specifier};`);
      return '';
    }

    lateNames.add(name);
    if (!path.endsWith('.ts')) {
      const value = isDefault ? `({ default: require(${specifier}) })` : `require(${specifier})`;
      return `var ${name} = lateImport(() => ${value});`;
    }

    imports.push(`import { $ as ${name} } from ${specifier};`);
    // A file imports a module without a name for its effect.
    return code.includes(`${name}.`) ? '' : `${name}();`;
  });

  // Plain values are faster than esbuild's getters. The linter refuses what would need these: cycles and `import *`.
  const exported = ESBUILD_EXPORTS.exec(code)?.[1]?.replaceAll('() => ', '') ?? '';
  const body = `${statements.replace(ESBUILD_EXPORTS, '')}return {${exported}};`.replace(
    /\bimport_\w+(?=\.)/g,
    name => (lateNames.has(name) ? `(${name}())` : name),
  );
  return `${imports.join('')}export const $ = lateImport(() => {${body}});`;
}

/**
 * Most commands need few of the modules. ssh2 also starts WebAssembly when it is loaded, which reserves more addresses than
 * `ulimit -v` may allow, and commands such as `compile` need no SSH.
 */
const lateImports: Plugin = {
  name: 'late',
  setup({ onResolve, onLoad, resolve }) {
    // esbuild's own search would miss packages that `require` cannot load.
    onResolve({ filter: /^@actions\// }, async ({ path, kind }) =>
      kind === 'require-call'
        ? { path: (await resolve(path, { kind: 'import-statement', resolveDir: root })).path }
        : null,
    );
    onLoad({ filter: /\.ts$/ }, async ({ path }) =>
      LOADS_EARLY.test(path)
        ? null
        : { contents: await asLateModule(await readFile(path, 'utf8')) },
    );
  },
};

/** Puts the code that Ajv generates in place of the file that would generate it at each start. */
const compiledValidators: Plugin = {
  name: 'validators',
  setup({ onLoad, onResolve }) {
    onLoad({ filter: /\/compiler\/schema\/cluster-validators\.ts$/ }, async () => ({
      contents: await asLateModule(
        Object.keys(CLUSTER_SCHEMAS)
          .map(name => `export const ${name} = () => require('validator:${name}');`)
          .join('\n'),
      ),
    }));
    onResolve({ filter: /^validator:/ }, ({ path }) => ({
      path: path.replace(/.*:/, ''),
      namespace: 'validator',
    }));
    onLoad({ filter: /.*/, namespace: 'validator' }, ({ path }) => {
      const [schema, options] = CLUSTER_SCHEMAS[path as keyof typeof CLUSTER_SCHEMAS];
      const ajv = newSchemaCompiler({ ...options, code: { source: true } });
      return { contents: standalone.default(ajv, ajv.compile(schema)), resolveDir: root };
    });
  },
};

/** Keeps JSON files as text, which Node reads several times as fast as the same data in JavaScript. */
const jsonAsText: Plugin = {
  name: 'json-as-text',
  setup({ onLoad }) {
    onLoad({ filter: /\.json$/ }, async ({ path }) => {
      const text = JSON.stringify(JSON.parse(await readFile(path, 'utf8')));
      return { contents: `module.exports = JSON.parse(${JSON.stringify(text)});`, loader: 'js' };
    });
  },
};

/** Licences under which a package may be part of the bundle. */
const ALLOWED = /^\(?(MIT|ISC|BSD-[23]-Clause|Apache-2\.0|0BSD|BlueOak-1\.0\.0|Unlicense)\b/;

async function licences(inputs: readonly string[]): Promise<string> {
  const packages = new Set(
    inputs.flatMap(
      input => /^(.*node_modules\/(?:@[^/]+\/)?[^/]+)\//.exec(input)?.slice(1, 2) ?? [],
    ),
  );
  const own = `starrocks-ha (Apache-2.0)\n\n${(await readFile(join(root, 'LICENSE'), 'utf8')).trim()}\n`;
  const texts = await Promise.all([...packages].sort().map(licence));
  return [own, ...texts].join(`\n${'-'.repeat(80)}\n\n`).replace(/[ \t\r]+$/gm, '');
}

async function licence(folder: string): Promise<string> {
  const manifest = JSON.parse(await readFile(join(root, folder, 'package.json'), 'utf8'));
  const name: string = manifest.license ?? manifest.licenses?.[0]?.type ?? '';
  if (!ALLOWED.test(name))
    throw new Error(`${manifest.name} has the licence "${name}", which may not be bundled`);
  for (const file of [
    'LICENSE',
    'LICENSE.md',
    'LICENSE.txt',
    'LICENCE',
    'license',
    'license.md',
    'License',
  ]) {
    const text = await readFile(join(root, folder, file), 'utf8').catch(() => null);
    if (text !== null) return `${manifest.name} ${manifest.version} (${name})\n\n${text.trim()}\n`;
  }
  return `${manifest.name} ${manifest.version} (${name})\n`;
}

/**
 * @param licences the licences of all that is bundled, or null while they are not known yet
 */
const bundled = (outfile: string, licences: string | null) =>
  build({
    absWorkingDir: root,
    stdin: { contents: "import { $ } from './src/main.ts'; $();", resolveDir: here },
    outfile,
    bundle: true,
    platform: 'node',
    // GitHub's runner offers an Action nothing newer.
    target: 'node24',
    // Inside one function, code that is cut off anywhere is a syntax error.
    format: 'iife',
    // A template literal would bring line breaks, and the launcher's `Script` offers no `import()`.
    supported: { 'template-literal': false, 'dynamic-import': false },
    loader: { '.sh': 'text', '.yml': 'text', '.md': 'text', '.lua': 'text' },
    inject: [LATE_IMPORT],
    define: { LICENCES: JSON.stringify(licences) },
    plugins: [noNative, unused, compiledValidators, lateImports, jsonAsText],
    legalComments: 'none',
    minifySyntax: true,
    minifyWhitespace: true,
    metafile: true,
    write: false,
    logLevel: 'warning',
  });

/** Asks the program, so that the launcher can give these answers without compiling it. */
const fixedOutputsOf = (code: string): Record<string, string> =>
  Object.fromEntries(
    ['--version', '--help'].map(word => [
      word,
      execFileSync(process.execPath, ['-', word], {
        input: `const loadedModules = { count: 0 };${code}`,
        env: {},
        encoding: 'utf8',
      }),
    ]),
  );

async function launcherCode(code: string): Promise<string> {
  const { outputFiles } = await build({
    absWorkingDir: root,
    entryPoints: ['.github/actions/deploy/src/cli/launcher.ts'],
    bundle: true,
    platform: 'node',
    // An old Node must get as far as the sentence that refuses it.
    target: 'node12',
    format: 'cjs',
    define: { FIXED_OUTPUTS: JSON.stringify(fixedOutputsOf(code)) },
    // Each command looks for this line in the program of its repository.
    banner: { js: `#!/usr/bin/env node\n// VERSION = "${VERSION}"` },
    write: false,
    logLevel: 'warning',
  });
  return outputFiles.map(({ text }) => text).join('');
}

/**
 * Escapes all but printable ASCII and line breaks, so that no tool finds anything to tidy.
 * The code has other characters only in strings, such as ssh2's WebAssembly, and in regular expressions.
 */
const asAscii = (code: string): string =>
  code.replace(
    /[^ -~\n]/g,
    character => `\\u${character.charCodeAt(0).toString(16).padStart(4, '0')}`,
  );

/** The program carries its licences, because it writes them beside each copy of itself. */
export async function bundle(folder: string): Promise<void> {
  const outfile = join(folder, 'index.cjs');
  const { metafile } = await bundled(outfile, null);
  const texts = await licences(Object.keys(metafile.inputs));
  const { outputFiles } = await bundled(outfile, texts);
  await mkdir(folder, { recursive: true });
  const statements = asAscii(outputFiles.map(({ text }) => text.trimEnd()).join(''));
  // The launcher would have to copy the whole code to wrap it.
  const code = `(function(require,__filename,__dirname,loadedModules){${statements}})`;
  await writeFile(outfile, sealProgram(asAscii(await launcherCode(statements)), code), {
    mode: 0o755,
  });
  await writeFile(join(folder, 'licenses.txt'), texts);
}

if (process.argv[1] === fileURLToPath(import.meta.url))
  await bundle(process.argv[2] ?? join(here, 'dist'));
