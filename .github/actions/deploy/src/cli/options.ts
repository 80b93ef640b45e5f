/** Options that several commands have. */
import { type Command, Option } from 'commander';
import { KNOWN_HOSTS_FILE } from '../remote/repository/known-hosts-file.ts';

/** The options that several commands share, each as the list of arguments for `command.option`. */
export const SHARED_OPTIONS = {
  generated: ['--generated <folder>', 'the compiled folder', 'generated'],
  cluster: ['--cluster <file>', 'the name of a cluster, or its file', 'cluster.yaml'],
  knownHosts: ['--known-hosts <file>', "the machines' host keys", KNOWN_HOSTS_FILE],
  identity: [
    '--identity <file>',
    'private key, or the public half of one in ssh-agent; default: the text in SSH_PRIVATE_KEY, else the keys in ssh-agent and ~/.ssh',
  ],
  hosts: ['--hosts <addresses>', 'only these hosts, separated by commas'],
  jsonReport: ['--json', 'the whole report as JSON'],
  details: ['--details', 'everything, and not only one screen; a file or a pipe always gets it'],
  dryRun: ['--dry-run', 'show what would be done and change nothing'],
  yes: [
    '--yes',
    'agree to the plan without a question; a script needs this to stop or replace anything',
  ],
  reason: ['--reason <text>', 'the reason for this run, which `history` shows'],
} as const;

export const timeoutsOption = (example: string) =>
  ['--timeouts <limits>', `override the timeouts of cluster.yaml: ${example}`] as const;

export const ADDRESS_OPTION_HELP =
  'a cluster without cluster.yaml, by one of its FEs: ADDRESS, or ADDRESS:QUERY_PORT';
export const USER_OPTION_HELP =
  'StarRocks user; the password is in the environment, or you are asked';

/** Adds the options that locate a cluster's files (cluster.yaml, generated/, known_hosts) and the SSH private key. */
export const withClusterOptions = (command: Command): Command =>
  command
    .option(...SHARED_OPTIONS.generated)
    .option(...SHARED_OPTIONS.cluster)
    .option(...SHARED_OPTIONS.knownHosts)
    .option(...SHARED_OPTIONS.identity);

/** Adds the options of `withClusterOptions`, plus those of every run that reaches the machines. */
export const withRunOptions = (command: Command): Command =>
  withClusterOptions(command)
    .option(...SHARED_OPTIONS.hosts)
    .option(...timeoutsOption('query=120,fe_ready=900'))
    .option(...SHARED_OPTIONS.jsonReport);

/** Adds the options of `withRunOptions`, plus those that choose how much of the report a terminal shows. */
export const withReportOptions = (command: Command): Command =>
  withRunOptions(command)
    .option(
      '--details',
      'show every step, machine and row instead of a summary; always on for a file or a pipe',
    )
    .option('--wide', 'like --details, with every column of SHOW FRONTENDS and SHOW BACKENDS');

/** Adds the login options of a command that inspects a cluster without a cluster.yaml. */
export const addSqlAndSshLoginOptions = (command: Command): Command =>
  command
    .option(
      '--user <name>',
      'StarRocks user; the password is in STARROCKS_PASSWORD, or you are asked',
      'root',
    )
    .option('--no-ssh', 'ask only StarRocks, and not the machines')
    .option('--ssh-user <name>', 'SSH user of the machines', 'root')
    .addOption(new Option('--ssh-port <port>', 'SSH port of the machines').default(22))
    .option(
      '--known-hosts <file>',
      'host keys, besides those in ~/.ssh/known_hosts',
      KNOWN_HOSTS_FILE,
    )
    .option(...SHARED_OPTIONS.identity);

/** Adds the login options that take effect only together with `--address`. */
export const addLoginOptionsForAddressFlag = (command: Command): Command =>
  command
    .option('--user <name>', `${USER_OPTION_HELP}; with --address`)
    .option('--ssh-user <name>', 'SSH user of the machines; with --address', 'root')
    .addOption(
      new Option('--ssh-port <port>', 'SSH port of the machines; with --address').default(22),
    );
