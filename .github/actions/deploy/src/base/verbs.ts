/** The traits of a verb. Code that several verbs share asks for a trait, and not for the name of a verb. */
interface Description {
  /** Its line in `--help` and in the table of the manual. */
  readonly does: string;
  /** The page of the manual about it, as a link within docs/. */
  readonly page?: string;
  /** `observe` reports an observation, `plan` also says what a deploy would do, and `change` may change machines. */
  readonly kind: 'observe' | 'plan' | 'change';
  /** Asked in a terminal before anything changes. */
  readonly question?: string;
  /** A sentence that follows the verdict of a run that changed something. */
  readonly afterwards?: string;
  /** The planner's task. */
  readonly intent: PlannerIntent;
  /** The verb is a manual intervention, so the user must give a reason, which the audit record keeps. */
  readonly needsReason?: true;
  /** The verb starts services, so its run needs their secrets. */
  readonly startsServices?: true;
  /** The verb applies everything that cluster.yaml declares. */
  readonly appliesAll?: true;
  /** The verb does one task, and does not check whether the rest of the cluster is as declared. */
  readonly isOneTask?: true;
  /** The verb previews a deploy, so the steps and refusals in its report are those of that deploy. */
  readonly isPreview?: true;
  /** The verb runs unattended to find drift. Anything wrong or unknown counts as a difference, not as a failure. */
  readonly watchesDrift?: true;
  /** The verb copies databases to or from the backup bucket. */
  readonly usesBucket?: true;
  /** The verb sets the password of the StarRocks user, who may have none yet. */
  readonly setsPassword?: true;
  /** The verb's report mentions newer patch releases of StarRocks, because its readers may be planning a change. */
  readonly advises?: true;
  /** The verb is for terminals only: the `repair` workflow does not offer it. */
  readonly inTerminal?: true;
}

const byHand = { kind: 'change', needsReason: true } as const;

/**
 * Everything that a run on machines can be asked for: each is a command, a mode of the Action, and a verb of `repair`.
 */
const DESCRIPTIONS = {
  plan: {
    kind: 'plan',
    intent: 'converge',
    advises: true,
    isPreview: true,
    does: 'show what a deploy would do now',
  },
  deploy: {
    kind: 'change',
    intent: 'converge',
    startsServices: true,
    appliesAll: true,
    does: 'deploy generated/ to the machines, and verify the result',
    question: 'Do this?',
  },
  restart: {
    ...byHand,
    intent: 'restart',
    startsServices: true,
    does: 'restart services in safe order, even if nothing differs',
    question: 'Restart them?',
  },
  reboot: {
    ...byHand,
    intent: 'reboot',
    startsServices: true,
    isOneTask: true,
    does: 'patch and reboot machines one after the other, with their nodes stopped in safe order',
    page: 'repair.md#patch-and-reboot-machines',
    question: 'Reboot them?',
  },
  register: {
    ...byHand,
    intent: 'register',
    isOneTask: true,
    does: 'add nodes that run and are not registered',
    question: 'Register them?',
  },
  drop: {
    ...byHand,
    intent: 'drop',
    isOneTask: true,
    does: 'drop registered nodes that cluster.yaml no longer names',
    question: 'Drop them?',
  },
  verify: {
    kind: 'observe',
    intent: 'converge',
    advises: true,
    does: 'show what runs on each machine, what stops if one fails, and how much is not deployed',
  },
  status: {
    kind: 'observe',
    intent: 'converge',
    advises: true,
    inTerminal: true,
    does: 'show what runs on each machine, what stops if one fails, and how much is not deployed',
  },
  drift: {
    kind: 'plan',
    intent: 'converge',
    advises: true,
    inTerminal: true,
    watchesDrift: true,
    does: 'show what differs from cluster.yaml: files, containers, labels, registration, versions, strangers',
  },
  diagnose: {
    kind: 'observe',
    intent: 'converge',
    does: 'say for each unhealthy node what is seen, the most likely cause, and what to do',
  },
  logs: {
    kind: 'observe',
    intent: 'converge',
    does: "show the last lines of the containers' and StarRocks' own logs, with secrets redacted",
  },
  stop: {
    ...byHand,
    intent: 'stop',
    isOneTask: true,
    does: 'stop the whole cluster, or hosts that can be spared, for a planned power-off',
    question: 'Stop them?',
    afterwards: 'The next deploy starts what was stopped; `maintenance: true` at a host in cluster.yaml keeps it down.',
  },
  start: {
    ...byHand,
    intent: 'start',
    startsServices: true,
    isOneTask: true,
    does: 'start stopped services in safe order',
    question: 'Start them?',
  },
  adopt: {
    ...byHand,
    intent: 'adopt',
    isOneTask: true,
    does: 'take over a cluster that was made by hand, without a restart where nothing differs',
    question: 'Take them over?',
  },
  unlock: {
    ...byHand,
    intent: 'converge',
    does: 'show who holds a lock, and free one whose holder is gone',
    question: 'Stop the processes that a run has left behind, and free its locks?',
  },
  backup: {
    kind: 'change',
    intent: 'converge',
    usesBucket: true,
    does: 'copy all data into the bucket that cluster.yaml names, with users, grants and views',
    page: 'backup.md',
  },
  restore: {
    kind: 'change',
    intent: 'converge',
    inTerminal: true,
    usesBucket: true,
    does: 'bring a table, a database or everything back from a backup, beside what is there',
    question: 'Restore this?',
  },
  password: {
    kind: 'change',
    intent: 'converge',
    setsPassword: true,
    does: "change the password of root, or of the deploys' own user, on the running cluster",
    page: 'passwords.md#change-the-password',
    question: 'Change it?',
  },
} as const satisfies Readonly<Record<string, Description>>;

export type Verb = keyof typeof DESCRIPTIONS;

export const VERBS: Readonly<Record<Verb, Description>> = DESCRIPTIONS;

export const VERB_NAMES = Object.keys(DESCRIPTIONS) as readonly Verb[];

/**
 * The task that a run gives the planner. `converge` is a whole deploy; each other intent is a single repair task.
 * - `converge`: make the cluster as declared.
 * - `restart`: restart every chosen node once, even if nothing differs.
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
  | 'register'
  | 'drop'
  | 'stop'
  | 'start'
  | 'adopt'
  | 'rebalance'
  | 'reboot';
