import { hostPort } from '#compiler/contract/address.ts';
import type { ServiceName } from '#compiler/contract/cluster-json.ts';
import { shellQuote } from '#compiler/diagnostics/shell-words.ts';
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
import probeScript from './probe.sh';
import factsScript from './probe-facts.sh';
import networkScript from './probe-network.sh';

/** A request to probe.sh for extra information about a machine, such as a log or a connection test. */
export type ProbeQuestion =
  | { readonly kind: 'container'; readonly service: ServiceName }
  | { readonly kind: 'log'; readonly service: ServiceName; readonly lineCount: number }
  /** The container's log between two times of the machine's clock. */
  | { readonly kind: 'period'; readonly service: ServiceName; readonly since: Date; readonly until: Date }
  /** `logName` is the path below the machine's log folder, such as `starrocks-fe/fe.log`. */
  | { readonly kind: 'file'; readonly logName: string; readonly path: string; readonly lineCount: number }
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

const words = (question: ProbeQuestion): string[] => {
  switch (question.kind) {
    case 'container':
      return ['container', question.service];
    case 'log':
      return ['log', question.service, String(question.lineCount)];
    case 'period':
      return ['period', question.service, question.since.toISOString(), question.until.toISOString()];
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
const factsBefore = (task?: DeployTaskOnMachine): string[] => [
  ...commandsOf(
    MACHINE_CONDITIONS.filter(
      one => task === undefined || (one.factCommands !== null && taskNeedsCondition(task, one)),
    ),
  ).keys(),
];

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
export const PROBE_SCRIPT = [networkScript, factsScript, FACT_OF, probeScript].join('');

const QUOTED_SCRIPT = shellQuote(minifyScript(PROBE_SCRIPT));

export const probeCommand = (questions: readonly ProbeQuestion[]): string =>
  ['sh', '-c', QUOTED_SCRIPT, 'sh', ...questions.flatMap(words).map(shellQuote)].join(' ');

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
  const lines = stdout.split('\n').flatMap(line => {
    const match = /^([a-z]+) ([A-Za-z0-9+/=]*)$/.exec(line);
    return match === null
      ? []
      : [{ name: match[1] ?? '', word: match[2] ?? '', text: Buffer.from(match[2] ?? '', 'base64').toString('utf8') }];
  });
  const begin = lines.findIndex(line => line.name === 'begin' && line.text === 'starrocks-ha\n');
  const answers = lines.slice(begin + 1);
  if (begin < 0 || answers.at(-1)?.name !== 'end' || answers.length !== questions.length + 1) {
    throw new DeployError({
      code: 'E_PROBE',
      step: 'diagnose',
      message: 'The answer of the machine is incomplete.',
      hint: 'Run it again. If it fails again, check whether the login shell of the SSH user exits early.',
    });
  }
  const containers: Record<string, ContainerState> = {};
  const logs: { name: string; text: string }[] = [];
  const connectResults: Record<string, ConnectResult> = {};
  const machineFacts: Record<string, string> = {};
  const mask = createLogMasker(secrets);
  for (const [at, question] of questions.entries()) {
    const text = answers[at]?.text ?? '';
    if (question.kind === 'container') Object.assign(containers, containerState(question.service, text, mask));
    else if (question.kind === 'log' || question.kind === 'period')
      logs.push({ name: `${question.service}/container.log`, text: mask(wholeLines(text)) });
    else if (question.kind === 'file') logs.push({ name: question.logName, text: mask(wholeLines(text)) });
    else if (question.kind === 'tcp' || question.kind === 'registry') {
      const to = question.kind === 'tcp' ? hostPort(question.address, question.port) : question.image;
      connectResults[to] = CONNECT_RESULTS.find(one => one === answers[at]?.word) ?? 'unknown';
    } else Object.assign(machineFacts, facts(text));
  }
  return {
    containers,
    logs: logs.filter(log => log.text.trim() !== ''),
    connectResultsByTarget: connectResults,
    machineFacts,
  };
}

/** probe.sh sends only the last so many bytes of an answer. */
const ANSWER_BYTES = 200_000;

/** A line that has lost its start may have lost the name of a secret. */
const wholeLines = (log: string): string => (Buffer.byteLength(log) < ANSWER_BYTES ? log : log.replace(/^[^\n]*/, '…'));

function containerState(service: string, text: string, mask: LogMasker): Record<string, ContainerState> {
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

const facts = (text: string): Record<string, string> =>
  Object.fromEntries(
    text.split('\n').flatMap(line => {
      const match = /^(\w+) (.*)$/.exec(line);
      return match === null ? [] : [[match[1] ?? '', (match[2] ?? '').trim()] as const];
    }),
  );
