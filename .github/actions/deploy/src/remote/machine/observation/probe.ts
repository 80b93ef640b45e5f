import { shellQuote } from '#compiler/base/shell-words.ts';
import { hostPort } from '#compiler/contract/address.ts';
import type { ClusterJson, ServiceName } from '#compiler/contract/cluster-json.ts';
import { DeployError } from '../../../base/error.ts';
import { createLogMasker, type LogMasker } from '../../../base/safe-text/mask-logs.ts';
import { minifyScript } from '../../../base/shell-text.ts';
import { MACHINE_CONDITIONS } from '../../../planner/conditions/all-conditions.ts';
import {
  CONNECT_RESULTS,
  type ConnectResult,
  type DeployTaskOnMachine,
  taskNeedsCondition,
} from '../../../planner/conditions/condition.ts';
import openFoldersScript from '../disks/open-folders.sh';
import probeScript from './probe.sh';
import factsScript from './probe-facts.sh';
import networkScript from './probe-network.sh';

/** A request to probe.sh for extra information about a machine, such as a log or a connection test. */
export type ProbeQuestion =
  | { readonly kind: 'container'; readonly service: ServiceName }
  | { readonly kind: 'log'; readonly service: ServiceName; readonly lineCount: number }
  /** The container's log between two times of the machine's clock. */
  | {
      readonly kind: 'period';
      readonly service: ServiceName;
      readonly since: Date;
      readonly until: Date;
    }
  /** `logName` is the path below the machine's log folder, such as `starrocks-fe/fe.log`. */
  | {
      readonly kind: 'file';
      readonly logName: string;
      readonly path: string;
      readonly lineCount: number;
    }
  /** Can this machine reach that port? */
  | { readonly kind: 'tcp'; readonly address: string; readonly port: number }
  /** Can this machine reach the registry of the image? */
  | { readonly kind: 'registry'; readonly image: string }
  /** Asks for the facts that the checks of a machine need: only those relevant to the task in `beforeTask`, or else all. */
  | {
      readonly kind: 'machine';
      readonly address: string;
      readonly deployFolder: string;
      /** The other folders whose disks are examined. */
      readonly nodeFolders?: readonly string[];
      /** The folders whose permissions are examined. */
      readonly filledFolders?: readonly string[];
      readonly beforeTask?: DeployTaskOnMachine;
      /** The names of all machines, if the cluster addresses them by name. */
      readonly hostNames?: readonly string[];
    };

export interface ContainerState {
  readonly status: string;
  readonly exit_code: number;
  readonly oom_killed: boolean;
  readonly restarts: number;
  /** The engine's own message, for example the reason why the container could not start. */
  readonly error: string;
}

export interface ProbeAnswer {
  readonly containers: Readonly<Record<string, ContainerState>>;
  /** Container logs as `<service>/container.log`, files under their names; empty ones are left out. */
  readonly logs: readonly { readonly name: string; readonly text: string }[];
  /** Keys are `address:port`, and the image for its registry. */
  readonly connectResultsByTarget: Readonly<Record<string, ConnectResult>>;
  /** Facts by name; '?' if the machine could not tell. */
  readonly machineFacts: Readonly<Record<string, string>>;
}

const argumentsOf = (question: ProbeQuestion): string[] => {
  switch (question.kind) {
    case 'container':
      return ['container', question.service];
    case 'log':
      return ['log', question.service, String(question.lineCount)];
    case 'period':
      return [
        'period',
        question.service,
        question.since.toISOString(),
        question.until.toISOString(),
      ];
    case 'file':
      return ['file', question.logName, question.path, String(question.lineCount)];
    case 'tcp':
      return ['tcp', question.address, String(question.port)];
    case 'registry':
      return ['registry', question.image];
    case 'machine':
      return [
        question.kind,
        question.address,
        question.deployFolder,
        factsBefore(question.beforeTask).join(' '),
        question.hostNames?.join(' ') ?? '',
        question.nodeFolders?.join(' ') ?? '',
        question.filledFolders?.join(' ') ?? '',
      ];
  }
};

/**
 * Returns the names of the facts that probe.sh must collect to check a machine before a task; all facts without a task.
 * Skips checks that need only the machine's usual state, which is always read.
 */
function factsBefore(task?: DeployTaskOnMachine): string[] {
  const conditions = MACHINE_CONDITIONS.filter(
    condition =>
      task === undefined ||
      (condition.factCommands !== null && taskNeedsCondition(task, condition)),
  );
  return [...commandsOf(conditions).keys()];
}

/** Returns the shell commands that collect the facts for these machine checks, by fact name and without duplicates. */
const commandsOf = (conditions: typeof MACHINE_CONDITIONS): ReadonlyMap<string, string> =>
  new Map(
    conditions.flatMap(({ factCommands, factCommandsOfFix }) =>
      Object.entries({ ...factCommands, ...factCommandsOfFix }),
    ),
  );

/** The shell function that prints one fact, by its name. */
const FACT_OF = `# shellcheck disable=SC2086 # folders are words
fact_of() {
  address=$2 deploy_dir=$3 host_names=$4 node_folders=$5 filled_folders=$6 network_answers=$7
  case $1 in
${[...commandsOf(MACHINE_CONDITIONS)].map(([name, command]) => `    ${name}) ${command} ;;`).join('\n')}
  esac
}
`;

/** The whole script that probes a machine. */
export const PROBE_SCRIPT = [
  networkScript,
  openFoldersScript,
  factsScript,
  FACT_OF,
  probeScript,
].join('');

const QUOTED_SCRIPT = shellQuote(minifyScript(PROBE_SCRIPT));

/** With `timeouts`, each question to Docker may take a quarter of `timeouts.query`, and otherwise 5 s. */
export function probeCommand(
  questions: readonly ProbeQuestion[],
  timeouts?: Pick<ClusterJson['timeouts'], 'query'>,
): string {
  const dockerSeconds = Math.max(5, Math.floor((timeouts?.query ?? 0) / 4));
  const script = shellQuote(`DOCKER_SECONDS=${dockerSeconds};`) + QUOTED_SCRIPT;
  return ['sh', '-c', script, 'sh', ...questions.flatMap(argumentsOf).map(shellQuote)].join(' ');
}

/**
 * Reads the answer of probe.sh.
 * @param questions the same as in the command and in the same order, because the answers carry no names
 * @param secrets the values that the run knows, for the masker
 * @throws DeployError E_PROBE if the answer is incomplete
 */
export function parseProbeAnswer(
  questions: readonly ProbeQuestion[],
  stdout: string,
  secrets: readonly string[] = [],
): ProbeAnswer {
  const answers = splitAnswers(stdout, questions.length);
  const mask = createLogMasker(secrets);

  const containers: Record<string, ContainerState> = {};
  const logs: { name: string; text: string }[] = [];
  const connectResults: Record<string, ConnectResult> = {};
  const machineFacts: Record<string, string> = {};

  for (const [index, question] of questions.entries()) {
    const { word = '', text = '' } = answers[index] ?? {};
    switch (question.kind) {
      case 'container':
        Object.assign(containers, containerState(question.service, text, mask));
        break;
      case 'log':
      case 'period':
        logs.push({ name: `${question.service}/container.log`, text: mask(wholeLines(text)) });
        break;
      case 'file':
        logs.push({ name: question.logName, text: mask(wholeLines(text)) });
        break;
      case 'tcp':
        connectResults[hostPort(question.address, question.port)] = connectResultOf(word);
        break;
      case 'registry':
        connectResults[question.image] = connectResultOf(word);
        break;
      case 'machine':
        Object.assign(machineFacts, parseMachineFacts(text));
    }
  }

  return {
    containers,
    logs: logs.filter(log => log.text.trim() !== ''),
    connectResultsByTarget: connectResults,
    machineFacts,
  };
}

/** A line `<name> <word>` of probe.sh. The word of a connection test is plain, and any other is `text` in base64. */
interface AnswerLine {
  readonly name: string;
  readonly word: string;
  readonly text: string;
}

/** Only the last so many bytes of an answer count. probe.sh cuts it too, but the `tail` of uutils may keep more. */
const ANSWER_BYTES = 200_000;

const textOf = (word: string): string =>
  Buffer.from(word, 'base64').subarray(-ANSWER_BYTES).toString('utf8');

/** Returns the lines after `begin`. @throws DeployError E_PROBE unless they are `count` answers and `end` */
function splitAnswers(stdout: string, count: number): AnswerLine[] {
  const lines = stdout.split('\n').flatMap((line): AnswerLine[] => {
    const [, name, word = ''] = /^([a-z]+) ([A-Za-z0-9+/=]*)$/.exec(line) ?? [];
    return name === undefined ? [] : [{ name, word, text: textOf(word) }];
  });

  const begin = lines.findIndex(line => line.name === 'begin' && line.text === 'starrocks-ha\n');
  const answers = lines.slice(begin + 1);
  const isComplete = begin >= 0 && answers.at(-1)?.name === 'end' && answers.length === count + 1;
  if (isComplete) return answers;

  throw new DeployError({
    code: 'E_PROBE',
    step: 'diagnose',
    message: 'The answer of the machine is incomplete.',
    hint: 'Run it again. If it fails again, check whether the login shell of the SSH user exits early.',
  });
}

const connectResultOf = (word: string): ConnectResult =>
  CONNECT_RESULTS.find(result => result === word) ?? 'unknown';

/** A line that has lost its start may have lost the name of a secret. */
const wholeLines = (log: string): string =>
  Buffer.byteLength(log) < ANSWER_BYTES ? log : log.replace(/^[^\n]*/, '…');

function containerState(
  service: string,
  text: string,
  mask: LogMasker,
): Record<string, ContainerState> {
  const match = /^(\S+) (-?\d+) (true|false) (\d+) ?(.*)/s.exec(text.trim());
  if (match === null) return {};

  const [, status = '', exit = '', oom = '', restarts = '', error = ''] = match;
  const state = {
    status,
    exit_code: Number(exit),
    oom_killed: oom === 'true',
    restarts: Number(restarts),
    error: mask(error),
  };
  return { [service]: state };
}

const parseMachineFacts = (text: string): Record<string, string> =>
  Object.fromEntries(
    text.split('\n').flatMap(line => {
      const match = /^(\w+) (.*)$/.exec(line);
      return match === null ? [] : [[match[1] ?? '', (match[2] ?? '').trim()] as const];
    }),
  );
