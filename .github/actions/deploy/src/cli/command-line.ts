import { Command, InvalidArgumentError, Option } from 'commander';
import { tolerateClosedPipe } from '#compiler/command/closed-pipe.ts';
import { compileCommand } from '#compiler/command/compile-command.ts';
import { formatCommand } from '#compiler/command/format-command.ts';
import { importCommand, importFiles } from '#compiler/command/import-command.ts';
import { commandLine } from '#compiler/command/npm-flags.ts';
import { DeployError } from '../error.ts';
import { releaseForUpdate } from '../install/own-program.ts';
import { listedIn } from '../listed-in.ts';
import { diskProblem } from '../report/disk-problem.ts';
import { problemText } from '../report/problem-text.ts';
import { KNOWN_HOSTS } from '../repository/known-hosts-file.ts';
import { VERB_NAMES, VERBS, type Verb } from '../verbs.ts';
import { VERSION } from '../version.ts';
import { addCluster } from './add-cluster.ts';
import { type BackupOptions, backup, restoreWhat } from './backup.ts';
import { acceptClusterName, runForClusters } from './choose-clusters.ts';
import { destroy } from './destroy.ts';
import { type DoctorOptions, doctor } from './doctor.ts';
import { type ExecOptions, exec } from './exec.ts';
import { history } from './history.ts';
import { type ImportFromOptions, importFrom } from './import-from.ts';
import { type InitOptions, init } from './init.ts';
import { type LogsOptions, logs } from './logs.ts';
import { type LookOptions, look } from './look.ts';
import { type MigrateOptions, migrate } from './migrate.ts';
import { type PortsOptions, ports } from './ports.ts';
import { type ReviewOptions, reviewInTerminal } from './review.ts';
import { runInTerminal } from './run-in-terminal.ts';
import { type SqlOptions, sql } from './sql.ts';
import type { TerminalOptions } from './terminal-options.ts';
import { type TrustOptions, trust } from './trust.ts';
import { type UpdateOptions, update } from './update.ts';

// Options that several commands have.
const GENERATED = ['--generated <folder>', 'the compiled folder', 'generated'] as const;
const CLUSTER = ['--cluster <file>', 'the cluster file', 'cluster.yaml'] as const;
const HOST_KEYS = ['--known-hosts <file>', "the machines' host keys", KNOWN_HOSTS] as const;
const IDENTITY = [
  '--identity <file>',
  'private key, or the public half of one in ssh-agent; default: the text in SSH_PRIVATE_KEY, else the keys in ssh-agent and ~/.ssh',
] as const;
const HOSTS = ['--hosts <addresses>', 'only these hosts, separated by commas', chosen] as const;
const JSON_REPORT = ['--json', 'the whole report as JSON'] as const;
const DRY_RUN = ['--dry-run', 'show what would be done and change nothing'] as const;
const YES = ['--yes', 'do not ask first; a script is never asked'] as const;
const REASON = ['--reason <text>', 'why; kept in the record of the run'] as const;
const timeouts = (example: string) =>
  ['--timeouts <limits>', `in seconds, instead of those of cluster.yaml: ${example}`] as const;

const program = new Command('starrocks-ha')
  .description('Compiles, deploys and looks after a StarRocks cluster that one cluster.yaml describes.')
  .version(VERSION)
  // `import --version 4.1.8` is the release of StarRocks, not a question for that of this program.
  .enablePositionalOptions()
  .showHelpAfterError('(see --help)')
  .commandsGroup('This program:')
  .addHelpCommand(
    new Command('help').argument('[command]').description('the options of a command').helpGroup('This program:'),
  )
  .addCommand(compileCommand())
  .addCommand(formatCommand())
  .addCommand(
    lookOptions(importCommand())
      .description('hand-kept app.env files, or a running cluster → cluster.yaml')
      .option('--from <address>', 'a running cluster instead of files: ADDRESS or ADDRESS:QUERY_PORT of an FE')
      .action((files: string[], options: ImportFromOptions) =>
        options.from === undefined ? importFiles(files, options) : finish(importFrom(files, options)),
      ),
  );

program
  .command('init')
  .description('write a repository for a cluster: cluster.yaml, workflows, and this program')
  .argument('[folder]', 'where to write it', '.')
  .option('--cluster <name>', 'only add clusters/NAME/cluster.yaml to the repository that is there')
  .option('--name <cluster>', 'name of the cluster; default: that of the folder')
  .option('--hosts <addresses>', 'its machines, separated by commas; the first one founds the cluster', chosen)
  .option('--version <release>', 'the StarRocks release to deploy')
  .option('--ssh-user <name>', 'SSH user of the machines; a user other than root gets `sudo: true`', chosen)
  .option('--data <folder>', 'folder on the machines for StarRocks and its data', chosen)
  .option('--dry-run', 'show what would be written')
  .option('--yes', 'do not ask before writing')
  .action((folder: string, options: InitOptions) =>
    finish(options.cluster === undefined ? init(folder, options) : addCluster(folder, options.cluster, options)),
  );

/** `--hosts "$HOST"` with an empty variable must not mean all of them. */
function chosen(value: string): string {
  if (listedIn(value).length > 0) return value;
  throw new InvalidArgumentError(
    'The value is empty. Check for a variable that is not set, or leave the option out to choose all.',
  );
}

function portNumber(value: string): number {
  if (/^\d{1,5}$/.test(value) && Number(value) > 0 && Number(value) < 65_536) return Number(value);
  throw new InvalidArgumentError('A port is a number from 1 to 65535.');
}

/** How a cluster is reached that no cluster.yaml describes. */
function lookOptions(command: Command): Command {
  return command
    .option('--user <name>', 'StarRocks user; the password is in STARROCKS_PASSWORD, or you are asked', 'root')
    .option('--no-ssh', 'ask only StarRocks, and not the machines')
    .option('--ssh-user <name>', 'SSH user of the machines', 'root')
    .option('--ssh-port <number>', 'SSH port of the machines', portNumber, 22)
    .option('--known-hosts <file>', 'host keys, besides those in ~/.ssh/known_hosts', KNOWN_HOSTS)
    .option(...IDENTITY);
}

const ANY_CLUSTER = 'a cluster without cluster.yaml, by one of its FEs: ADDRESS, or ADDRESS:QUERY_PORT';
const STARROCKS_USER = 'StarRocks user; the password is in the environment, or you are asked';

const clusterOptions = (command: Command): Command =>
  command
    .option(...GENERATED)
    .option('--cluster <file>', 'the cluster file that the folder must be fresh for', 'cluster.yaml')
    .option(...HOST_KEYS)
    .option(...IDENTITY);

const machineOptions = (command: Command): Command =>
  clusterOptions(command)
    .option(...HOSTS)
    .option(...JSON_REPORT)
    .option('--details', 'every step, machine and row, and not only one screen; a file or a pipe always gets them')
    .option('--wide', 'the same, with every column of SHOW FRONTENDS and SHOW BACKENDS');

/** Adds the command of a verb, with the options that all of them have. */
function machineCommand(verb: Verb): Command {
  const command = machineOptions(program.command(verb).description(VERBS[verb].does));
  const looks = VERBS[verb].kind !== 'change';
  if (looks) command.addOption(new Option('--dry-run', 'changes nothing as it is').hideHelp());
  else {
    command
      .option(...DRY_RUN)
      .option(...YES)
      .option('--check-writes', 'insert and load rows while nodes restart; count failures, and check that none is lost')
      .option(...timeouts('lock=60,fe_ready=900'))
      .option(
        '--service <name>',
        'only this service: starrocks-fe, starrocks-be, starrocks-be-1, starrocks-cn …',
        chosen,
      )
      .option(...REASON);
  }
  return command.action((options: TerminalOptions) =>
    finish(runInTerminal(verb, looks ? { ...options, dryRun: false } : options)),
  );
}

/** These have options of their own. */
const SPECIAL: ReadonlySet<Verb> = new Set(['logs', 'password', 'backup', 'restore', 'reboot']);
for (const verb of VERB_NAMES.filter(one => !SPECIAL.has(one))) machineCommand(verb);

machineCommand('reboot').option(
  '--before <command>',
  'a shell command that runs on each machine before it reboots; if it fails, the run stops there',
  chosen,
);

clusterOptions(program.command('backup').description(VERBS.backup.does))
  .option('--list', 'show the backups in the bucket, and make none')
  .addOption(
    new Option('--rules', 'with --list: as backups.yml, which tells your own Prometheus how old they are')
      .conflicts('json')
      .implies({ list: true }),
  )
  .option('--prove', 'bring a part of the newest one back, compare it with the original, and delete it again')
  .addOption(
    new Option('--databases <names>', 'only these, separated by commas; default: as cluster.yaml says')
      .argParser(chosen)
      .conflicts(['list', 'prove']),
  )
  .option('--dry-run', 'show what would be copied and change nothing')
  .option(...timeouts('lock=3600'))
  .option('--details', 'everything, and not only one screen; a file or a pipe always gets it')
  .option(...JSON_REPORT)
  .action((options: BackupOptions) => finish(backup(options)));

clusterOptions(program.command('restore').description(VERBS.restore.does))
  .argument('[what]', 'a database, a table as sales.orders, or all; without it, the backups are shown')
  .option(
    '--from <name>',
    'name of the backup; default: the newest. For another cluster: s3://BUCKET/FOLDER/CLUSTER[/NAME], with keys in RESTORE_ACCESS_KEY and RESTORE_SECRET_KEY',
  )
  .addOption(
    new Option('--databases <names>', 'with all: only these, separated by commas')
      .argParser(chosen)
      .conflicts(['swap', 'metadata']),
  )
  .addOption(
    new Option('--swap', 'put the table that has come back in the place of the old one, which stays').conflicts('from'),
  )
  .addOption(
    new Option('--metadata', 'bring the metadata of the FEs onto a machine, beside what is there').conflicts('swap'),
  )
  .option('--dry-run', 'show what would come back and change nothing')
  .option(...YES)
  .option(...timeouts('lock=3600'))
  .option('--details', 'everything, and not only one screen; a file or a pipe always gets it')
  .option(...JSON_REPORT)
  .action((what: string | undefined, options: BackupOptions) => finish(restoreWhat(what, options)));

clusterOptions(program.command('password').description(VERBS.password.does))
  .option(
    '--new-password-env <name>',
    'environment variable with the new password; default: that of the old one with _NEW behind it',
    chosen,
  )
  .option(...DRY_RUN)
  .option(...YES)
  .option(...timeouts('lock=60'))
  .option(...REASON)
  .option(...JSON_REPORT)
  .action((options: TerminalOptions) => finish(runInTerminal('password', options)));

machineOptions(program.command('logs').description(VERBS.logs.does))
  .option('--service <name>', 'only this service', chosen)
  .option('--out <folder>', 'write them there instead of printing them')
  .option('--grep <text>', 'only lines with this text, in upper or lower case', chosen)
  .addOption(new Option('--follow', 'print new lines until Ctrl-C').conflicts(['out', 'json']))
  .addOption(new Option('--address <address>', `follow those of ${ANY_CLUSTER}`).conflicts(['out', 'json']))
  .option('--user <name>', `${STARROCKS_USER}; with --address`)
  .option('--ssh-user <name>', 'SSH user of the machines; with --address', 'root')
  .option('--ssh-port <number>', 'SSH port of the machines; with --address', portNumber, 22)
  .action((options: LogsOptions) => finish(logs(options)));

machineOptions(
  program.command('history').description('the last runs that changed something, from the machines'),
).action((options: TerminalOptions) => finish(history(options)));

program
  .command('destroy')
  .description('print the commands that delete a cluster, without running them')
  .option(...GENERATED)
  .option(...HOSTS)
  .action((options: { generated: string; hosts?: string }) => finish(destroy(options)));

machineOptions(
  program.command('doctor').description('what is missing for the first deploy, and the command that fixes it'),
)
  .option('--fix', 'prepare the machines: Docker, settings, clock; lists everything, and asks once')
  .option('--yes', 'do not ask, because you agree to what --fix lists')
  .option('--github', 'only the settings on GitHub that the workflows need, and the commands that make them')
  .action((options: DoctorOptions) => finish(doctor(options)));

lookOptions(
  program
    .command('look')
    .description('one page about any StarRocks cluster, also one that somebody made by hand; changes nothing')
    .argument(
      '[address]',
      'an FE: ADDRESS, or ADDRESS:QUERY_PORT; default: the cluster of cluster.yaml, as `status` shows it',
    ),
)
  .option('--json', 'the same as JSON')
  .addOption(new Option('--generated <folder>').default('generated').hideHelp())
  .addOption(new Option('--cluster <file>').default('cluster.yaml').hideHelp())
  .action((address: string | undefined, options: LookOptions & TerminalOptions) =>
    finish(address === undefined ? runInTerminal('status', options) : look(address, options)),
  );

program
  .command('sql')
  .description('a prompt on the leader, or statements from the command line or standard input')
  .argument('[statement...]', 'statements, separated by semicolons')
  .option('--json', 'rows as JSON: an array for each statement; otherwise tabs separate the values')
  .option(...GENERATED)
  .option(...HOST_KEYS)
  .option(...IDENTITY)
  .option('--address <address>', `${ANY_CLUSTER}; without SSH`)
  .option('--user <name>', STARROCKS_USER)
  .action((words: string[], options: SqlOptions) => finish(sql(words, options)));

program
  .command('exec')
  .description('run a command on machines at once, with their names before the lines')
  .argument('<command...>', 'a text for the remote shell in quotes, or a program and its arguments')
  .passThroughOptions()
  .option(...HOSTS)
  .option('--service <name>', 'in the container of this service: starrocks-fe, starrocks-be …', chosen)
  .option(...GENERATED)
  .option(...HOST_KEYS)
  .option(...IDENTITY)
  .option('--address <address>', ANY_CLUSTER)
  .option('--user <name>', `${STARROCKS_USER}; with --address`)
  .option('--ssh-user <name>', 'SSH user of the machines; with --address', 'root')
  .option('--ssh-port <number>', 'SSH port of the machines; with --address', portNumber, 22)
  .action((words: string[], options: ExecOptions) => finish(exec(words, options)));

program
  .command('trust')
  .description("learn the machines' host keys, after a look at their fingerprints")
  .option(...GENERATED)
  .option(...CLUSTER)
  .option('--known-hosts <file>', 'where they are written', KNOWN_HOSTS)
  .option('--identity <file>', 'private key for bastions; default: as for every other command')
  .option('--yes', 'do not ask, because you have compared the fingerprints')
  .action((options: TrustOptions & { readonly cluster: string }, command: Command) => {
    // A folder that is named alone need not belong to the cluster.yaml here.
    const isTyped = (name: string): boolean => command.getOptionValueSource(name) === 'cli';
    return finish(
      trust(isTyped('generated') && !isTyped('cluster') ? options : { ...options, freshFor: options.cluster }),
    );
  });

program
  .command('ports')
  .description('find ports that are free on machines not deployed yet, and write them into the cluster file')
  .option(...GENERATED)
  .option(...CLUSTER)
  .option(...HOST_KEYS)
  .option(...IDENTITY)
  .action((options: PortsOptions) => finish(ports(options)));

program
  .command('review')
  .description('what a deploy of generated/ would do, compared with a commit; looks at no machine')
  .option('--base <commit>', 'the commit whose generated/ the machines are taken to run', 'HEAD')
  .option(...GENERATED)
  .option(...CLUSTER)
  .option(...HOST_KEYS)
  .action((options: ReviewOptions) => finish(reviewInTerminal(options)));

program
  .command('update')
  .description('bring a newer release of this program into the repository, and show what it would restart')
  .argument('[release]', 'OWNER/REPOSITORY on GitHub, a tarball, a folder or a git URL; default: as the last time', '')
  .option('--sha256 <digest>', 'the digest that the tarball or file must have')
  .option('--dry-run', 'show the update and change nothing')
  .option('--yes', 'do not ask first')
  .action((source: string, options: UpdateOptions) => finish(update(source, options)));

program
  .command('migrate')
  .description('make a repository that was made from the template as small as one that init writes')
  .option('--dry-run', 'show what would change')
  .option('--yes', 'do not ask first')
  .action((options: MigrateOptions) => finish(migrate(options)));

// The update of another release reads this, so its form must stay.
program.command('release-files', { hidden: true }).action(() => {
  process.stdout.write(JSON.stringify(releaseForUpdate()));
});

acceptClusterName(program);

const GROUPS: Readonly<Record<string, string>> = {
  'Describe a cluster:': 'init compile import ports review',
  'Deploy it:': 'doctor trust plan deploy',
  'Look at it:': 'status verify drift diagnose logs history look sql',
  'Keep its data safe:': 'backup restore',
  'Do one thing by hand:': 'restart reboot stop start register drop adopt unlock password exec destroy',
};
for (const [heading, names] of Object.entries(GROUPS))
  for (const name of names.split(' ')) program.commands.find(one => one.name() === name)?.helpGroup(heading);

async function finish(work: Promise<number>): Promise<void> {
  try {
    process.exitCode = await work;
  } catch (error) {
    const problem = error instanceof DeployError ? error.problem : diskProblem(error);
    if (problem === null) throw error;
    process.stderr.write(`${problemText(problem)}\n`);
    process.exitCode = 1;
  }
}

/** Runs in a terminal: every mode of the Action is a command of the same name. */
export async function runCommandLine(): Promise<void> {
  tolerateClosedPipe();
  await finish(runForClusters(program, commandLine(program)));
}
