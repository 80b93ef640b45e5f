import { Option } from 'commander';
import { quoteCommand } from '#compiler/base/command-text.ts';
import { unknownWithReason } from '#compiler/base/known-or-unknown.ts';
import { capitalize, plural } from '#compiler/base/message-text.ts';
import { shellLine } from '#compiler/base/shell-words.ts';
import { DeployError } from '../../base/error.ts';
import {
  assessCluster,
  type ClusterAssessment,
  renderClusterAssessment,
} from '../../features/look/assessment.ts';
import { inventoryMachines } from '../../remote/machine/observation/inventory.ts';
import type {
  InventoryByAddress,
  RunningNode,
} from '../../remote/machine/observation/inventory-types.ts';
import type { KnownHosts } from '../../remote/ssh/known-hosts.ts';
import { surveyAccounts } from '../../remote/starrocks/accounts/survey-accounts.ts';
import { SURVEY_LIMITS, surveyCluster } from '../../remote/starrocks/survey.ts';
import type {
  ClusterSurvey,
  FeAddressAndCredentials,
} from '../../remote/starrocks/survey-types.ts';
import { outcomeOfInspection } from '../../report/outcome-by-assessment.ts';
import { parseFeAddress, withPasswordPrompt } from '../cluster-access.ts';
import type { CommandDefinition } from '../command.ts';
import { readProjectAndUserKnownHosts } from '../host-keys.ts';
import { addSqlAndSshLoginOptions, SHARED_OPTIONS } from '../options.ts';
import {
  exitCodeOfOutcome,
  runClusterCommandInTerminal,
  type TerminalOptions,
  terminalColour,
} from '../run-in-terminal.ts';
import { loadUserSshKeys } from '../user-keys.ts';

export const LOOK_COMMAND: CommandDefinition = {
  name: 'look',
  summary: 'describe any StarRocks cluster, even one that was set up by hand; changes nothing',
  group: 'look',
  takesAnyVersion: true,
  npmScriptDocs: [
    {
      args: 'ADDRESS',
      description:
        'describes any StarRocks cluster on one page, even one that is not in git: its health, which machine may fail, what differs between the nodes, and what the next release needs. It changes nothing',
    },
  ],
  clusterSelection: 'each',
  declareOptions: command =>
    addSqlAndSshLoginOptions(command)
      .argument(
        '[address]',
        'an FE: ADDRESS, or ADDRESS:QUERY_PORT; default: the cluster of cluster.yaml, as `status` shows it',
      )
      .option('--json', 'the same as JSON')
      .addOption(new Option('--generated <folder>').default('generated').hideHelp())
      .option(...SHARED_OPTIONS.cluster),
  run: (address: string | undefined, options: LookOptions & TerminalOptions) =>
    address === undefined ? runClusterCommandInTerminal('status', options) : look(address, options),
};

export interface LookOptions {
  /** StarRocks user. */
  readonly user: string;
  /** False with `--no-ssh`: query only StarRocks, and do not log in to the machines. */
  readonly ssh: boolean;
  readonly sshUser: string;
  readonly sshPort: number;
  readonly knownHosts: string;
  readonly identity?: string;
  readonly json?: boolean;
}

export interface InspectedCluster {
  readonly cluster: ClusterSurvey;
  readonly machines: InventoryByAddress;
}

/**
 * Prints one page about any StarRocks cluster, and changes nothing there.
 * @returns the exit code: 0 if everything runs, 1 if clients cannot read or write, and 2 for any other trouble
 */
async function look(address: string, options: LookOptions): Promise<number> {
  const { cluster, machines } = await inspectCluster(address, options);
  const assessment = assessCluster(cluster, machines);
  process.stdout.write(
    options.json === true
      ? `${JSON.stringify(assessment, null, 2)}\n`
      : renderClusterAssessment(assessment, terminalColour()),
  );
  return exitCodeOfAssessment(assessment);
}

function exitCodeOfAssessment({ findings, assessment }: ClusterAssessment): number {
  const hasFault = assessment.state === 'unknown' || findings.some(({ level }) => level === 'bad');
  return exitCodeOfOutcome(outcomeOfInspection({ hasFault, assessment }));
}

/**
 * Reads a cluster's members and state from one FE, and then inspects each of its machines over SSH.
 * @param readHostKeys returns the trusted host keys for the machines that the FE lists
 */
export async function inspectCluster(
  address: string,
  options: LookOptions & { readonly accounts?: boolean },
  readHostKeys = defaultKnownHosts,
): Promise<InspectedCluster> {
  const login = { ...parseFeAddress(address), user: options.user };
  printProgress(
    `Asking ${login.host} for the cluster, for at most ${SURVEY_LIMITS.totalMs / 1000} s …`,
  );
  const survey = async (access: FeAddressAndCredentials): Promise<ClusterSurvey> => ({
    ...(await surveyCluster(access)),
    ...(options.accounts === true && {
      accounts: await surveyAccounts(access, SURVEY_LIMITS.statementMs),
    }),
  });
  const cluster = await withPasswordPrompt(login, survey).catch(async error => {
    throw (await explainClosedFePort(error, login.host, options, readHostKeys)) ?? error;
  });

  const { frontends, backends, compute_nodes } = cluster;
  const addresses = [
    ...new Set([...frontends, ...backends, ...compute_nodes].map(({ host }) => host)),
  ];
  return {
    cluster,
    machines: options.ssh ? await inspectMachines(addresses, options, readHostKeys) : {},
  };
}

/**
 * Improves the error for a closed FE port by naming the nodes that do run on that machine, such as a lone BE. Returns
 * null for any other error, or if no node is found there.
 */
async function explainClosedFePort(
  error: unknown,
  host: string,
  options: LookOptions,
  readHostKeys: typeof defaultKnownHosts,
): Promise<DeployError | null> {
  if (!(error instanceof DeployError) || error.problem.code !== 'E_PORT_CLOSED' || !options.ssh)
    return null;

  const inventory = (await inspectMachines([host], options, readHostKeys))[host];
  if (inventory?.known !== true || inventory.value.nodes.length === 0) return null;

  return new DeployError({ ...error.problem, ...noFeOnHostMessage(host, inventory.value.nodes) });
}

/**
 * Returns the message and the hint for a machine on which nodes run but no FE answers. They name the nodes, suggest
 * another FE to ask, and say how to stop nodes that have left the cluster.
 */
export function noFeOnHostMessage(
  host: string,
  nodes: readonly (Pick<RunningNode, 'kind' | 'env'> & {
    readonly container: { readonly name: string } | null;
  })[],
): { readonly message: string; readonly hint: string } {
  const kinds = nodes
    .map(({ kind }) => `${kind === 'fe' ? 'an' : 'a'} ${kind.toUpperCase()}`)
    .join(' and ');
  const otherFe = nodes
    .flatMap(({ env }) => [env['MASTER_FE_HOST'], env['FE_HOST']])
    .find(address => address !== undefined && address !== host);
  const names = shellLine(nodes.flatMap(({ container }) => container?.name ?? []));
  const stop = names === '' ? 'stop them there' : `run \`docker rm -f ${names}\` there`;

  return {
    message: `${capitalize(kinds)} ${nodes.length === 1 ? 'runs' : 'run'} on ${host}, but no FE answers there.`,
    hint: `Look at the cluster from another FE: ${quoteCommand('look', otherFe ?? 'ADDRESS')}. If ${host} is not on that page, it has left the cluster: ${stop}.`,
  };
}

const defaultKnownHosts = (
  _addresses: readonly string[],
  { knownHosts }: LookOptions,
): Promise<KnownHosts> => readProjectAndUserKnownHosts(knownHosts);

/**
 * Inspects the machines over SSH. If the SSH key is missing or known_hosts is unreadable, reports every machine as
 * unknown, with that reason.
 */
async function inspectMachines(
  addresses: readonly string[],
  options: LookOptions,
  readHostKeys: typeof defaultKnownHosts,
): Promise<InventoryByAddress> {
  const { sshUser: user, sshPort: port, identity } = options;
  try {
    const credentials = await loadUserSshKeys(identity);
    const knownHosts = await readHostKeys(addresses, options);
    printProgress(`Asking ${plural(addresses.length, 'machine')} over SSH …`);
    return await inventoryMachines(addresses, { user, port, credentials, knownHosts });
  } catch (error) {
    if (!(error instanceof DeployError)) throw error;
    const unknown = unknownWithReason(error.problem.message.replace(/\.$/, ''));
    return Object.fromEntries(addresses.map(address => [address, unknown]));
  }
}

/** Shows progress in a terminal, so that a slow cluster does not look like a hang. */
function printProgress(text: string): void {
  if (process.stderr.isTTY) process.stderr.write(`${text}\n`);
}
