import { mkdir } from 'node:fs/promises';
import { dirname } from 'node:path';
import type { Command } from 'commander';
import { CompilerUserError } from '#compiler/command/command-io.ts';
import {
  type ImportOptions,
  importFiles,
  refuseToOverwriteClusterFile,
  writeImportedFile,
} from '#compiler/command/import-command.ts';
import { compile } from '#compiler/compile.ts';
import { renderForTerminal } from '#compiler/diagnostics/render.ts';
import { DeployError } from '../../base/error.ts';
import { importRunningCluster } from '../../features/look/cluster-yaml.ts';
import { type KnownHosts, knownKeysOf } from '../../remote/ssh/known-hosts.ts';
import { canPromptUser } from '../ask.ts';
import type { CommandDefinition } from '../command.ts';
import { addHostKeys, readProjectAndUserKnownHosts, scanAndConfirmHostKeys } from '../host-keys.ts';
import { NEW_MACHINE_SSH_TIMEOUT_S } from '../new-cluster.ts';
import { addSqlAndSshLoginOptions } from '../options.ts';
import { printNotice } from '../output.ts';
import { terminalColour } from '../run-in-terminal.ts';
import { fetchHostKeyAsUser } from '../user-routes.ts';
import { inspectCluster, type LookOptions } from './look.ts';

export const IMPORT_COMMAND: CommandDefinition = {
  name: 'import',
  summary: 'write cluster.yaml from a running cluster, app.env files, StarGo or Ansible',
  group: 'describe',
  npmScriptDocs: [
    {
      args: '--from ADDRESS',
      description:
        '[writes `cluster.yaml`](import.md) from a running cluster, also one made by hand',
    },
    {
      args: 'FILE …',
      description:
        'writes `cluster.yaml` from `app.env` files, a StarGo topology or an Ansible inventory',
    },
  ],
  clusterSelection: 'new',
  declareOptions: command =>
    addSqlAndSshLoginOptions(
      command
        .argument(
          '[files...]',
          'app.env of each host; starrocks-fe.env and starrocks-be.env beside it give the ports',
        )
        .option('--version <release>', 'the StarRocks release that runs there, such as 4.1.8')
        .option('--out <file>', 'where to write; - prints', 'cluster.yaml')
        .option('--force', 'overwrite an existing file')
        .option('--yes', 'do not ask about unknown host keys, and trust none of them'),
    )
      .option(
        '--from <address>',
        'a running cluster instead of files: ADDRESS or ADDRESS:QUERY_PORT of an FE',
      )
      .option('--accounts', 'with --from: also write its users, roles and resource groups'),
  run: importCluster,
};

interface ImportFromOptions extends ImportOptions, LookOptions {
  /** The address of an FE of the running cluster to import. */
  readonly from?: string;
  readonly accounts?: boolean;
  readonly yes?: boolean;
  /** The name that `--cluster` or `--cluster-name` gives. */
  readonly clusterName?: string;
}

function importCluster(
  files: string[],
  options: ImportFromOptions,
  command: Command,
): number | Promise<number> {
  const isTyped = (name: string): boolean => command.getOptionValueSource(name) === 'cli';
  for (const option of command.options) {
    const reason = whyOptionHasNoEffect(option.name(), options);
    if (reason !== null && isTyped(option.attributeName()))
      printNotice(`warning: ${option.long} has no effect ${reason}.`);
  }

  if (options.from !== undefined) return importFrom(files, options);
  // The default of an option must not replace the login in a topology or an inventory.
  return importFiles(files, options, {
    name: options.clusterName,
    sshUser: isTyped('sshUser') ? options.sshUser : undefined,
    sshPort: isTyped('sshPort') ? options.sshPort : undefined,
  });
}

function whyOptionHasNoEffect(name: string, { from, ssh }: ImportFromOptions): string | null {
  const isForSshLogin = name === 'known-hosts' || name === 'identity';
  if (from === undefined)
    return isForSshLogin || ['user', 'no-ssh', 'accounts'].includes(name) ? 'without --from' : null;
  if (name === 'version') return 'with --from, which asks StarRocks for its release';
  return isForSshLogin && !ssh ? 'with --no-ssh' : null;
}

/**
 * Writes the cluster.yaml that describes a running cluster, and changes nothing there.
 * @throws DeployError E_IMPORT if the file exists, or if env files are named too
 */
async function importFrom(files: readonly string[], options: ImportFromOptions): Promise<number> {
  const { from = '', clusterName, sshUser: user, sshPort: port } = options;
  if (files.length > 0)
    throw importError('Name env files, or a running cluster with --from, and not both.');

  try {
    refuseToOverwriteClusterFile(options);
  } catch (error) {
    throw error instanceof CompilerUserError ? importError(error.message) : error;
  }

  const { cluster, machines } = await inspectCluster(from, options, addresses =>
    confirmUnknownHostKeys(addresses, options),
  );
  const imported = importRunningCluster(cluster, machines, { user, port }, clusterName);
  writeImportedFile(imported, options);

  const { clusterYaml } = imported;
  // Compile the imported file and print the warnings now: a running cluster may have settings that the compiler flags.
  const { diagnostics } = compile({ file: options.out, text: clusterYaml, previous: null });
  if (diagnostics.length > 0)
    process.stderr.write(`\n${renderForTerminal(diagnostics, clusterYaml, terminalColour())}`);
  return 0;
}

/** Asks the user to confirm unknown host keys. The `trust` command cannot be used here: it needs a cluster.yaml. */
async function confirmUnknownHostKeys(
  addresses: readonly string[],
  options: ImportFromOptions,
): Promise<KnownHosts> {
  const { knownHosts: file, sshPort: port } = options;
  const known = await readProjectAndUserKnownHosts(file);
  const unknownHosts = addresses.filter(host => knownKeysOf(known, host, port).keys.length === 0);
  if (unknownHosts.length === 0 || options.yes === true || !canPromptUser()) return known;

  const places = unknownHosts.map(host => ({ host, port }));
  const { keys, confirmation } = await scanAndConfirmHostKeys(
    places,
    place => fetchHostKeyAsUser({ ...place, user: options.sshUser }, NEW_MACHINE_SSH_TIMEOUT_S),
    {},
  );
  if (confirmation !== 'yes' || keys.length === 0) return known;

  await mkdir(dirname(file), { recursive: true });
  await addHostKeys(file, keys);
  return readProjectAndUserKnownHosts(file);
}

const importError = (message: string): DeployError =>
  new DeployError({
    code: 'E_IMPORT',
    message,
    hint: 'Nothing was asked and nothing was written.',
  });
