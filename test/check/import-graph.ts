import { build } from 'esbuild';

/** Returns file → what it imports when it runs, for these files and everything that they import. */
export async function importGraph(
  entryPoints: readonly string[],
): Promise<Map<string, readonly string[]>> {
  const { metafile } = await build({
    entryPoints: [...entryPoints],
    bundle: true,
    // Otherwise each entry point gets its own copy of the program, which takes most of the time.
    splitting: true,
    write: false,
    outdir: 'unused',
    metafile: true,
    platform: 'node',
    format: 'esm',
    packages: 'external',
    loader: { '.sh': 'text', '.yml': 'text', '.md': 'text', '.lua': 'text' },
    logLevel: 'silent',
  });
  return new Map(
    Object.entries(metafile.inputs).map(([file, input]) => [
      file,
      input.imports.map(one => one.path),
    ]),
  );
}
