interface Description {
  /** Its line in `--help` and in the table of the manual. */
  readonly does: string;
  /** The page of the manual about it, as a link within docs/. */
  readonly page?: string;
  /** `observe` reports an observation, `plan` also says what a deploy would do, and `change` may change machines. */
  readonly kind: 'observe' | 'plan' | 'change';
  /** Asked in a terminal before anything changes. */
  readonly question?: string;
  /** The planner's task. */
  readonly intent: Intent;
  /** A person changes the cluster by hand, and the record keeps the reason. */
  readonly needsReason?: true;
  /** It starts services, so their secrets must be at hand. */
  readonly startsServices?: true;
  /** It does one task, and does not check whether the rest of the cluster is as declared. */
  readonly isOneTask?: true;
  /** Its readers may be about to change something, so it names newer patches. */
  readonly advises?: true;
  /** In a terminal only. */
  readonly inTerminal?: true;
}

const byHand = { kind: 'change', needsReason: true } as const;

/** Everything that a run on machines can be asked for: each is a command, a mode of the Action, and a verb of `repair`. */
const DESCRIPTIONS = {
  plan: { kind: 'plan', intent: 'converge', advises: true, does: 'show what a deploy would do now' },
  deploy: {
    ...{ kind: 'change', intent: 'converge', startsServices: true },
    does: 'deploy generated/ to the machines, and verify the result',
    question: 'Do this?',
  },
  restart: {
    ...{ ...byHand, intent: 'restart', startsServices: true },
    does: 'restart services in safe order, even if nothing differs',
    question: 'Restart them?',
  },
  reboot: {
    ...{ ...byHand, intent: 'reboot', startsServices: true, isOneTask: true },
    does: 'patch and reboot machines one after the other, with their nodes stopped in safe order',
    page: 'repair.md#patch-and-reboot-machines',
    question: 'Reboot them?',
  },
  register: {
    ...{ ...byHand, intent: 'register', isOneTask: true },
    does: 'add nodes that run and are not registered',
    question: 'Register them?',
  },
  drop: {
    ...{ ...byHand, intent: 'drop', isOneTask: true },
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
    ...{ kind: 'observe', intent: 'converge', advises: true, inTerminal: true },
    does: 'show what runs on each machine, what stops if one fails, and how much is not deployed',
  },
  drift: {
    ...{ kind: 'plan', intent: 'converge', advises: true, inTerminal: true },
    does: 'show what differs from cluster.yaml: files, containers, labels, registration, versions, strangers',
  },
  diagnose: {
    ...{ kind: 'observe', intent: 'converge' },
    does: 'say for each unhealthy node what is seen, the most likely cause, and what to do',
  },
  logs: {
    ...{ kind: 'observe', intent: 'converge' },
    does: "show the last lines of the containers' and StarRocks' own logs, with secrets redacted",
  },
  stop: {
    ...{ ...byHand, intent: 'stop', isOneTask: true },
    does: 'stop the whole cluster, or hosts that can be spared, for a planned power-off',
    question: 'Stop them?',
  },
  start: {
    ...{ ...byHand, intent: 'start', startsServices: true, isOneTask: true },
    does: 'start stopped services in safe order',
    question: 'Start them?',
  },
  adopt: {
    ...{ ...byHand, intent: 'adopt', isOneTask: true },
    does: 'take over a cluster that was made by hand, without a restart where nothing differs',
    question: 'Take them over?',
  },
  unlock: {
    ...{ ...byHand, intent: 'converge' },
    does: 'show who holds a lock, and free one whose holder is gone',
    question: 'Stop the processes that a run has left behind, and free its locks?',
  },
  backup: {
    ...{ kind: 'change', intent: 'converge' },
    does: 'copy all data into the bucket that cluster.yaml names, with users, grants and views',
    page: 'backup.md',
  },
  restore: {
    ...{ kind: 'change', intent: 'converge', inTerminal: true },
    does: 'bring a table, a database or everything back from a backup, beside what is there',
    question: 'Restore this?',
  },
  password: {
    ...{ kind: 'change', intent: 'converge' },
    does: "change the password of root, or of the deploys' own user, on the running cluster",
    page: 'passwords.md#change-the-password',
    question: 'Change it?',
  },
} as const satisfies Readonly<Record<string, Description>>;

export type Verb = keyof typeof DESCRIPTIONS;

export const VERBS: Readonly<Record<Verb, Description>> = DESCRIPTIONS;

export const VERB_NAMES = Object.keys(DESCRIPTIONS) as readonly Verb[];
/**
 * The purpose of a run beyond the compiled files. `converge`: nothing, every other intent does one thing only. `restart`: every
 * chosen node once, though nothing differs. `register`: ADD what runs and has no row. `drop`: the rows that cluster.yaml
 * no longer names. `stop`: chosen nodes stand still. `start`: those that stand still run again, nothing is upgraded.
 * `adopt`: containers that a person started are taken over. `rebalance`: tablets are balanced as before a change of the
 * version that was broken off. `reboot`: the chosen machines reboot one by one.
 */
export type Intent = 'converge' | 'restart' | 'register' | 'drop' | 'stop' | 'start' | 'adopt' | 'rebalance' | 'reboot';
