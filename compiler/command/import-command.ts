/**
 * The `import` command for files: makes a cluster.yaml from hand-maintained env files, an Ansible inventory, or a
 * topology file of StarGo (another deployment tool for StarRocks).
 */

import { existsSync, readdirSync, statSync } from 'node:fs';
import { basename, dirname, join } from 'node:path';
import { quoteCommand } from '../base/command-text.ts';
import { decodeText } from '../base/decode-text.ts';
import { abbreviateList, plural, replaceControlCharacters } from '../base/message-text.ts';
import { type HostEnvFiles, importEnvFiles, serviceOfEnvFile } from '../import/import-env-files.ts';
import { importTopology, isInventoryOrTopologyText } from '../import/import-topology.ts';
import type { ImportFailure, ImportOverrides, ImportSuccess } from '../import/write.ts';
import {
  CompilerUserError,
  printToStdout,
  readFileOrThrowWithHint,
  runCompilerCommand,
  writeFileAtomically,
} from './command-io.ts';

/** Where the cluster file is written. */
export interface ImportOutputOptions {
  /** A path, or `-` for standard output. */
  readonly out: string;
  readonly force?: boolean;
}

export interface ImportOptions extends ImportOutputOptions {
  /** The StarRocks release that runs on the machines. */
  readonly version?: string;
}

function runImport(
  files: readonly string[],
  options: ImportOptions,
  overrides: ImportOverrides,
): number {
  if (files.length === 0)
    throw new CompilerUserError(
      'Name the app.env of each host, or a running cluster with --from ADDRESS.',
    );

  const [first = ''] = files;
  if (files.length === 1 && isTopologyFile(first))
    return importTopologyFile(first, options, overrides);

  const hosts = files.map(findAppEnv).map(readHostEnv);
  const imported = importEnvFiles(hosts, options.version ?? null, overrides);
  const unreadFileNotes = hosts.flatMap(describeUnreadFiles);
  if (imported.clusterYaml === null)
    throw refusalOf(imported, [...imported.problems, ...unreadFileNotes]);

  refuseToOverwriteClusterFile(options);
  writeImportedFile({ ...imported, notes: [...imported.notes, ...unreadFileNotes] }, options);
  return 0;
}

/**
 * Whether a file is an Ansible inventory or a StarGo topology rather than an env file. If the name does not tell, the
 * content decides, because an inventory may have any name, such as `production`.
 */
function isTopologyFile(file: string): boolean {
  if (/\.(ya?ml|ini|json)$|(^|[/\\])(hosts|inventory)$/i.test(file)) return true;
  if (/\.env\b/i.test(basename(file))) return false;

  return (
    existsSync(file) && statSync(file).isFile() && isInventoryOrTopologyText(readTopologyText(file))
  );
}

const readTopologyText = (file: string): string =>
  decodeText(readFileOrThrowWithHint(file, 'Name a topology or an inventory.'));

function importTopologyFile(
  file: string,
  { version, ...target }: ImportOptions,
  overrides: ImportOverrides,
): number {
  const imported = importTopology(readTopologyText(file), version ?? null, target.out, overrides);
  if (imported.clusterYaml === null) {
    const problems = imported.problems.map(problem => `${file}: ${problem}`);
    throw refusalOf(imported, problems);
  }

  refuseToOverwriteClusterFile(target);
  const reminder =
    'The file does not say everything: check version, data folders, and settings of FEs and BEs.';
  writeImportedFile({ ...imported, notes: [...imported.notes, reminder] }, target);
  return 0;
}

/**
 * Returns the error for a failed import. It includes the draft that does not compile, for a person to finish by hand.
 */
function refusalOf(
  { uncompilableText }: ImportFailure,
  sentences: readonly string[],
): CompilerUserError {
  const lines = [...sentences];
  if (uncompilableText !== undefined) {
    const draftLines = uncompilableText.trimEnd().split('\n');
    lines.push('', 'Nothing was written. You can finish this draft by hand:', '', ...draftLines);
  }

  return new CompilerUserError(lines.map(replaceControlCharacters).join('\n'));
}

/**
 * Protects an existing cluster file from an import.
 * @throws CompilerUserError if the file exists and may not be overwritten
 */
export function refuseToOverwriteClusterFile({ out, force }: ImportOutputOptions): void {
  if (out !== '-' && force !== true && existsSync(out))
    throw new CompilerUserError(`${out} exists. Overwrite it with --force, or print with --out -.`);
}

/** Writes the cluster file. Standard error gets each machine with its nodes, and what a person must check. */
export function writeImportedFile(
  { clusterYaml, machines, notes }: ImportSuccess,
  { out }: Pick<ImportOutputOptions, 'out'>,
): void {
  if (out === '-') process.stdout.write(clusterYaml);
  else {
    writeFileAtomically(
      out,
      clusterYaml.replaceAll('./compiler/cluster.schema.json', schemaPathFor(out)),
    );
    const next = existsSync(join(dirname(out), schemaPathFor(out)))
      ? quoteCommand('compile')
      : '`init` in its folder';
    printToStdout(
      `${out} written: ${plural(machines.length, 'machine')}. Check it, then run ${next}.`,
    );
  }

  const width = Math.max(...machines.map(({ address }) => address.length));
  for (const { address, nodesDescription } of machines)
    process.stderr.write(
      `  ${address.padEnd(width)}  ${replaceControlCharacters(nodesDescription)}\n`,
    );
  for (const sentence of notes)
    process.stderr.write(`warning: ${replaceControlCharacters(sentence)}\n`);
}

const SCHEMAS = ['compiler/cluster.schema.json', '.github/actions/deploy/cluster.schema.json'];

/**
 * Returns the path of cluster.schema.json relative to a cluster file, for the `$schema` comment that editors read. It
 * begins with `./` for a top-level cluster, and with `../../` for one in `clusters/`.
 */
function schemaPathFor(file: string): string {
  const top =
    ['.', '..', '../..'].find(above => schemasIn(join(dirname(file), above)).length > 0) ?? '.';
  // Without a repository, name the file that `init` will write.
  const [schema = SCHEMAS[1]] = schemasIn(join(dirname(file), top));
  return `${top}/${schema}`;
}

const schemasIn = (folder: string): string[] =>
  SCHEMAS.filter(schema => existsSync(join(folder, schema)));

/**
 * Returns the path of the app.env that a command-line argument means. The argument may also be the folder that holds
 * the file, and the file may be named app.env.txt, because Windows hides the `.txt`.
 */
function findAppEnv(argument: string): string {
  const candidates = [
    argument,
    `${argument}.txt`,
    join(argument, 'app.env'),
    join(argument, 'app.env.txt'),
  ];
  return candidates.find(file => existsSync(file) && !statSync(file).isDirectory()) ?? argument;
}

function readHostEnv(file: string): HostEnvFiles {
  const read = (path: string) => ({
    file: path,
    text: decodeText(readFileOrThrowWithHint(path, 'Name the app.env of each machine.')),
  });
  const appEnv = read(file);

  // If a service has two files, use the first: the plain name sorts before the one with `.txt`.
  const services = new Map<string, string>();
  for (const name of readdirSync(dirname(file)).sort()) {
    const service = serviceOfEnvFile(name);
    if (service !== undefined && !services.has(service)) services.set(service, name);
  }

  return {
    appEnv,
    serviceEnvs: [...services.values()].map(name => read(join(dirname(file), name))),
  };
}

/** Returns a sentence that names the files in a machine's folder that the import did not read, or nothing. */
function describeUnreadFiles({ appEnv, serviceEnvs }: HostEnvFiles): string[] {
  const folder = dirname(appEnv.file);
  const readNames = new Set([appEnv, ...serviceEnvs].map(({ file }) => basename(file)));
  const unreadNames = readdirSync(folder, { withFileTypes: true })
    .filter(entry => entry.isFile() && !readNames.has(entry.name))
    .map(({ name }) => name)
    .sort();

  return unreadNames.length === 0
    ? []
    : [`${folder}: not read: ${abbreviateList(unreadNames, 8)}.`];
}

export const importFiles = (
  files: string[],
  options: ImportOptions,
  overrides: ImportOverrides,
): number => runCompilerCommand(() => runImport(files, options, overrides));
