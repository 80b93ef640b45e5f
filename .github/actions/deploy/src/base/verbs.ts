/**
 * The properties of a verb, which is a command that acts on a cluster (`deploy`, `restart`, …). Shared code tests these
 * properties instead of comparing verb names.
 */
interface VerbDescription {
  /** A one-line description, shown in `--help` and in the manual's table of commands. */
  readonly summary: string;
  /** The manual page about this command, as a path below docs/. */
  readonly manualPage?: string;
  /**
   * An `observe` command only reports the cluster's state, a `plan` command also says what a deploy would do, and a
   * `change` command may change machines.
   */
  readonly kind: 'observe' | 'plan' | 'change';
  /** The confirmation question that a user in a terminal must answer before anything changes. */
  readonly confirmationQuestion?: string;
  /** The command stops, removes and replaces nothing, so a script may run it without `--yes`. */
  readonly onlyAdds?: true;
  /** A sentence to print after the result, if the run has changed something. */
  readonly sentenceAfterChange?: string;
  /** A sentence to print after the result, if the run had nothing to do. */
  readonly sentenceIfIdle?: string;
  /** Which kind of plan the planner makes for this command. */
  readonly intent: PlannerIntent;
  /**
   * The command is a manual intervention, so the user must give a reason, which is stored in the run's audit record.
   */
  readonly needsReason?: true;
  /** The command starts services, so it needs the secrets that those services use. */
  readonly startsServices?: true;
  /** The command stops no node while clients can write, so `check-writes` has nothing to check. */
  readonly stopsNoServingNode?: true;
  /**
   * The command stops and replaces nothing, or only as the main branch declares. So on GitHub, every writer may start it
   * in a repository without operators and reviewers. All other changes need an administrator there.
   */
  readonly isOpenToWriters?: true;
  /** The command brings files to the machines, or previews that, so generated/ must be up to date. */
  readonly deploysFiles?: true;
  /** The inputs that the command takes, if these are not `hosts` and `service`. It refuses the others. */
  readonly inputs?: readonly VerbInput[];
  /** The command applies everything that cluster.yaml declares. */
  readonly appliesWholeClusterYaml?: true;
  /** The command does one task, and does not check whether the rest of the cluster matches cluster.yaml. */
  readonly skipsClusterVerification?: true;
  /** The command previews a deploy: its report shows the steps that a deploy would take, or why it would refuse. */
  readonly isPreview?: true;
  /**
   * The command runs unattended to find differences from cluster.yaml. Anything wrong or unknown is reported as a
   * difference, and does not fail the run.
   */
  readonly watchesDrift?: true;
  /** The command's result is what is wrong with the cluster, so it looks for all troubles and their causes. */
  readonly examinesCluster?: true;
  /** The command copies databases to or from the backup bucket. */
  readonly usesBucket?: true;
  /** The command sets the password of the StarRocks user, who may have none yet. */
  readonly setsPassword?: true;
  /** The command's report mentions newer patch releases of StarRocks, because its readers may be planning a change. */
  readonly mentionsNewerPatches?: true;
  /** The command is for terminals only: the GitHub workflow `repair` does not offer it. */
  readonly isTerminalOnly?: true;
}

/** The harms that a person can accept for one run. Each is an option, and has a key in cluster.yaml for all runs. */
export const CONSENTS = ['allow-outage', 'interrupt-jobs'] as const;
export type Consent = (typeof CONSENTS)[number];

/** The inputs that say what a verb acts on. */
export type VerbInput =
  | Consent
  | 'hosts'
  | 'service'
  | 'before'
  | 'what'
  | 'from'
  | 'databases'
  | 'lost'
  | 'accept-loss'
  | 'revert-secrets'
  | 'ignore-window';

const WITH_SECRETS = ['hosts', 'service', 'revert-secrets'] as const;

const MANUAL_INTERVENTION = { kind: 'change', needsReason: true } as const;

/**
 * All commands that act on a cluster's machines, by name. The same names serve as CLI commands, as modes of the GitHub
 * Action, and as arguments of `repair`.
 */
const DESCRIPTIONS = {
  plan: {
    kind: 'plan',
    intent: 'converge',
    mentionsNewerPatches: true,
    isPreview: true,
    deploysFiles: true,
    summary: 'show what a deploy would do now',
  },
  deploy: {
    kind: 'change',
    intent: 'converge',
    startsServices: true,
    deploysFiles: true,
    appliesWholeClusterYaml: true,
    isOpenToWriters: true,
    inputs: [...WITH_SECRETS, 'ignore-window'],
    summary: 'deploy generated/ to the machines, and verify the result',
    confirmationQuestion: 'Do this?',
  },
  restart: {
    ...MANUAL_INTERVENTION,
    intent: 'restart',
    startsServices: true,
    inputs: WITH_SECRETS,
    summary: 'do a rolling restart, even if nothing differs',
    confirmationQuestion: 'Restart them?',
  },
  reboot: {
    ...MANUAL_INTERVENTION,
    intent: 'reboot',
    startsServices: true,
    skipsClusterVerification: true,
    inputs: ['hosts', 'before'],
    summary:
      'patch and reboot machines one after the other, with their nodes stopped in safe order',
    manualPage: 'repair.md#patch-and-reboot-machines',
    confirmationQuestion: 'Reboot them?',
  },
  register: {
    ...MANUAL_INTERVENTION,
    intent: 'register',
    isOpenToWriters: true,
    stopsNoServingNode: true,
    skipsClusterVerification: true,
    summary: 'add nodes that run and are not registered',
    confirmationQuestion: 'Register them?',
    onlyAdds: true,
  },
  drop: {
    ...MANUAL_INTERVENTION,
    intent: 'drop',
    skipsClusterVerification: true,
    summary: 'drop registered nodes that cluster.yaml no longer names',
    confirmationQuestion: 'Drop them?',
  },
  rejoin: {
    ...MANUAL_INTERVENTION,
    intent: 'rejoin',
    startsServices: true,
    skipsClusterVerification: true,
    summary:
      'move the data of one broken FE or BE aside, and let it copy everything from the others',
    manualPage: 'repair.md#rejoin-a-broken-node',
    confirmationQuestion: 'Move its data aside?',
    sentenceIfIdle:
      'The node works. If you distrust its data, `stop` it first, then run `rejoin` again.',
  },
  recover: {
    ...MANUAL_INTERVENTION,
    intent: 'recover',
    stopsNoServingNode: true,
    inputs: ['lost', 'accept-loss'],
    deploysFiles: true,
    startsServices: true,
    skipsClusterVerification: true,
    summary:
      'make the FE with the newest metadata the leader, when most followers are gone for good',
    manualPage: 'disaster-recovery.md',
    confirmationQuestion: 'The lost FEs can never come back after this. Are they gone for good?',
    sentenceAfterChange:
      'One FE leads alone. Replace the lost machines in cluster.yaml, and deploy: that joins the others.',
  },
  verify: {
    kind: 'observe',
    intent: 'converge',
    examinesCluster: true,
    mentionsNewerPatches: true,
    summary: "check that every node runs as declared; the workflows' name for `status`",
  },
  status: {
    kind: 'observe',
    intent: 'converge',
    examinesCluster: true,
    mentionsNewerPatches: true,
    isTerminalOnly: true,
    summary:
      'show what runs, what is wrong and why, what is not deployed, and what stops if a machine fails',
  },
  drift: {
    kind: 'plan',
    intent: 'converge',
    examinesCluster: true,
    mentionsNewerPatches: true,
    isTerminalOnly: true,
    watchesDrift: true,
    summary:
      '`status` for a schedule: exit with 2 if anything needs a person, and ignore a running deploy',
  },
  diagnose: {
    kind: 'observe',
    intent: 'converge',
    examinesCluster: true,
    inputs: ['hosts'],
    summary:
      'show only what `status` says about health, and test a write to the bucket of `shared_data`',
  },
  logs: {
    kind: 'observe',
    intent: 'converge',
    summary:
      "show the last lines of the containers' and StarRocks' own logs, with recognised secrets masked",
  },
  stop: {
    ...MANUAL_INTERVENTION,
    intent: 'stop',
    skipsClusterVerification: true,
    summary: 'stop the whole cluster, or hosts that it can run without, for a planned power-off',
    confirmationQuestion: 'Stop them?',
    sentenceAfterChange:
      'The next deploy starts these nodes again, unless their host has `maintenance: true` in cluster.yaml.',
  },
  start: {
    ...MANUAL_INTERVENTION,
    intent: 'start',
    isOpenToWriters: true,
    stopsNoServingNode: true,
    startsServices: true,
    skipsClusterVerification: true,
    inputs: WITH_SECRETS,
    summary: 'start stopped services in safe order',
    confirmationQuestion: 'Start them?',
    onlyAdds: true,
  },
  adopt: {
    ...MANUAL_INTERVENTION,
    intent: 'adopt',
    deploysFiles: true,
    skipsClusterVerification: true,
    summary: 'take over a cluster that was made by hand, without a restart where nothing differs',
    confirmationQuestion: 'Take them over?',
  },
  unlock: {
    ...MANUAL_INTERVENTION,
    intent: 'converge',
    inputs: ['hosts'],
    stopsNoServingNode: true,
    summary: 'show who holds the deploy lock, and release it if that run is gone',
    confirmationQuestion: 'Stop the processes that a run has left behind, and free its locks?',
  },
  backup: {
    kind: 'change',
    intent: 'converge',
    usesBucket: true,
    stopsNoServingNode: true,
    inputs: ['databases', 'revert-secrets'],
    summary: 'copy all data into the bucket that cluster.yaml names, with users, grants and views',
    manualPage: 'backup.md',
  },
  restore: {
    kind: 'change',
    intent: 'converge',
    usesBucket: true,
    stopsNoServingNode: true,
    inputs: ['what', 'from', 'databases'],
    summary: 'restore a table, a database or everything from a backup, without overwriting data',
    confirmationQuestion: 'Restore this?',
    onlyAdds: true,
  },
  password: {
    kind: 'change',
    intent: 'converge',
    setsPassword: true,
    stopsNoServingNode: true,
    inputs: [],
    summary: "change the password of root, or of the deploys' own user, on the running cluster",
    manualPage: 'passwords.md#change-the-password',
    confirmationQuestion: 'Change it?',
  },
} as const satisfies Readonly<Record<string, VerbDescription>>;

export type Verb = keyof typeof DESCRIPTIONS;

export const VERB_DESCRIPTIONS: Readonly<Record<Verb, VerbDescription>> = DESCRIPTIONS;

export const VERB_NAMES = Object.keys(DESCRIPTIONS) as readonly Verb[];

export function inputsOfVerb(verb: Verb): readonly VerbInput[] {
  const {
    inputs = ['hosts', 'service'],
    kind,
    stopsNoServingNode,
    isPreview,
  } = VERB_DESCRIPTIONS[verb];
  const mayStopNodes = isPreview === true || (kind === 'change' && stopsNoServingNode !== true);
  return mayStopNodes ? [...inputs, ...CONSENTS] : inputs;
}

/** Whether a verb is known to change nothing. On GitHub, every other verb waits for an approval. */
export const isReadOnlyVerb = (verb: Verb): boolean =>
  ['observe', 'plan'].includes(VERB_DESCRIPTIONS[verb].kind);

/**
 * The task that a run gives the planner. `converge` is a whole deploy; each other intent is a single repair task.
 * - `converge`: make the cluster as declared.
 * - `restart`: restart every chosen node once, even if nothing differs.
 * - `rejoin`: move the data of one broken node aside, and start it empty.
 * - `recover`: make one FE the only member, after the majority is lost.
 * - `register`: add the nodes that run but are not registered.
 * - `drop`: drop the registered nodes that cluster.yaml no longer names.
 * - `stop`: stop the chosen nodes.
 * - `start`: start the stopped nodes, and upgrade none.
 * - `adopt`: take over containers that a person started.
 * - `rebalance`: restore the balancing of tablets after an interrupted change of the version.
 * - `reboot`: reboot the chosen machines one by one.
 */
export type PlannerIntent =
  | 'converge'
  | 'restart'
  | 'rejoin'
  | 'recover'
  | 'register'
  | 'drop'
  | 'stop'
  | 'start'
  | 'adopt'
  | 'rebalance'
  | 'loads'
  | 'reboot';
