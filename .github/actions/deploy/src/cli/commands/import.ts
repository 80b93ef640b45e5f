import { mkdir } from 'node:fs/promises';
import { dirname } from 'node:path';
import { Refusal } from '#compiler/command/finish.ts';
import { type ImportOptions, importFiles, refuseExisting, writeImported } from '#compiler/command/import-command.ts';
import { compile } from '#compiler/compile.ts';
import { renderForTerminal } from '#compiler/diagnostics/terminal.ts';
import { DeployError } from '../../error.ts';
import { clusterYaml } from '../../look/cluster-yaml.ts';
import { fetchHostKey } from '../../ssh/fetch-host-key.ts';
import { type KnownHosts, keysOf } from '../../ssh/known-hosts.ts';
import { addHostKeys } from '../add-host-keys.ts';
import { canAsk } from '../ask.ts';
import type { CommandDefinition } from '../command.ts';
import { LOOK_SECONDS } from '../first-look.ts';
import { learnKeys } from '../learn-keys.ts';
import { withLookOptions } from '../options.ts';
import { ownKnownHosts } from '../own-known-hosts.ts';
import { colourOfTerminal } from '../terminal-options.ts';
import { type LookOptions, lookAt } from './look.ts';

export const IMPORT_COMMAND: CommandDefinition = {
  name: 'import',
  summary: 'hand-kept app.env files, or a running cluster → cluster.yaml',
  group: 'describe',
  npmScript: [
    {
      args: '--from ADDRESS',
      does: '[writes `cluster.yaml`](import.md) from a running cluster, also one made by hand',
    },
    { args: 'FILE …', does: 'writes it from `app.env` files, a StarGo topology or an Ansible inventory' },
  ],
  clusters: 'new',
  options: command =>
    withLookOptions(
      command
        .argument('[files...]', 'app.env of each host; starrocks-fe.env and starrocks-be.env beside it give the ports')
        .option('--version <release>', 'the StarRocks release that runs there, such as 4.1.8')
        .option('--out <file>', 'where to write; - prints', 'cluster.yaml')
        .option('--force', 'write over an existing file'),
    ).option('--from <address>', 'a running cluster instead of files: ADDRESS or ADDRESS:QUERY_PORT of an FE'),
  run: (files: string[], options: ImportFromOptions) =>
    options.from === undefined ? importFiles(files, options) : importFrom(files, options),
};

interface ImportFromOptions extends ImportOptions, LookOptions {
  /** An FE of a running cluster. */
  readonly from?: string;
}

/**
 * Writes the cluster.yaml that describes a running cluster, and changes nothing there.
 * @throws DeployError E_IMPORT if the file exists, or if env files are named too
 */
async function importFrom(files: readonly string[], options: ImportFromOptions): Promise<number> {
  const { from = '', ssh, sshUser: user, sshPort: port } = options;
  if (files.length > 0) throw refused('Name env files, or a running cluster with --from, and not both.');
  try {
    refuseExisting(options);
  } catch (error) {
    throw error instanceof Refusal ? refused(error.message) : error;
  }
  const { cluster, machines } = await lookAt(from, options, learntHosts);
  const written = clusterYaml(cluster, machines, ssh ? { user, port } : null);
  writeImported(written, options);
  const { text } = written;
  // A cluster may run with settings that the compiler warns of, and the person should know before the next step.
  const { diagnostics } = compile({ file: options.out, text, previous: null });
  if (diagnostics.length > 0) process.stderr.write(`\n${renderForTerminal(diagnostics, text, colourOfTerminal())}`);
  return 0;
}

/** Asks the person to confirm unknown host keys. `trust` cannot do that yet, because it needs a cluster.yaml. */
async function learntHosts(addresses: readonly string[], options: LookOptions): Promise<KnownHosts> {
  const { knownHosts: file, sshPort: port } = options;
  const known = await ownKnownHosts(file);
  const unknown = addresses.filter(host => keysOf(known, host, port).keys.length === 0);
  if (unknown.length === 0 || !canAsk()) return known;
  const places = unknown.map(host => ({ host, port }));
  const { keys, said } = await learnKeys(places, place => fetchHostKey(place, LOOK_SECONDS), {});
  if (said !== 'yes' || keys.length === 0) return known;
  await mkdir(dirname(file), { recursive: true });
  await addHostKeys(file, keys);
  return ownKnownHosts(file);
}

const refused = (message: string): DeployError =>
  new DeployError({ code: 'E_IMPORT', message, hint: 'Nothing was asked and nothing was written.' });
