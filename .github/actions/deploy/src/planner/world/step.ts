import type { Advice } from '#compiler/base/way-out.ts';
import type { ClusterJson, ServiceName } from '#compiler/contract/cluster-json.ts';
import { SQL_STEP_TITLES } from './by-sql/reconcilers.ts';
import type { SafetyGate } from './gates/gates.ts';
import type { RecordWrite } from './machines/node-records.ts';
import { type Operation, serviceStoppedBy } from './operation.ts';
import type { Refusal } from './refusal.ts';
import { nodeKey } from './world.ts';

/** The title of each kind of step, as plans show it for approval. HOST and SERVICE are placeholders. */
const TITLES = {
  prepare: 'prepare HOST',
  found: 'bootstrap the cluster on HOST',
  join: 'join SERVICE on HOST',
  rejoin: 'rejoin SERVICE on HOST',
  recover: 'recover the cluster from the metadata on HOST',
  raise: 'raise the versions of partitions to those of the BEs',
  record: 'save on HOST which BEs were not compared',
  abandon: 'drop the nodes that were not compared',
  clear: 'move the old data of SERVICE on HOST aside',
  reopen: 'let the FE on HOST take writes',
  discard: 'give up what the FE on HOST has missed, and take writes',
  conclude: 'end the recovery on HOST',
  add: 'add SERVICE on HOST',
  start: 'start SERVICE on HOST',
  adopt: 'adopt SERVICE on HOST',
  stop: 'stop SERVICE on HOST',
  halt: 'stop the leader on HOST first',
  wake: 'start SERVICE on HOST again',
  drop: 'drop SERVICE on HOST',
  drain: 'drain SERVICE on HOST',
  forget: 'give up the lost data of SERVICE on HOST',
  undrain: 'cancel the drain of SERVICE on HOST',
  remove: 'remove SERVICE on HOST',
  convert: 'take SERVICE on HOST out, to change its role',
  restart: 'restart SERVICE on HOST',
  fallback: 'put back the earlier definition of SERVICE on HOST',
  readmit: 'take SERVICE on HOST off the blacklist',
  copy: 'copy the data of SERVICE on HOST',
  move: 'move the data of SERVICE on HOST',
  rename: 'rename the old data folder of SERVICE on HOST',
  replace: 'replace SERVICE on HOST',
  upgrade: 'upgrade SERVICE on HOST',
  downgrade: 'downgrade SERVICE on HOST',
  note: 'save the tablet balancing settings on HOST',
  hold: 'switch tablet balancing off',
  resume: 'restore tablet balancing',
  image: 'ask the leader for an image of the metadata',
  guard: 'save the setting for metadata images on HOST',
  confine: 'let only the leader write metadata images',
  unconfine: 'restore the setting for metadata images',
  memo: 'save on HOST the newest release that the cluster has run',
  register: 'register SERVICE on HOST',
  readdress: 'register SERVICE with its new address HOST',
  ...SQL_STEP_TITLES,
  aside: 'move the metadata on HOST aside',
  refresh: 'refresh files on HOST',
  filter: 'set the packet filter on HOST',
  remember: 'save the list of FEs on HOST',
  claim: 'write an owner file into the storage folders of SERVICE on HOST',
  close: 'close the data folders on HOST to other accounts',
  reserve: 'set the limit for full disks on HOST',
  enrol: 'give the Prometheus on HOST a login',
  exempt: 'note who reads the metrics of SERVICE on HOST',
  track: 'save the progress of the reboot on HOST',
  command: 'run your command on HOST',
  reboot: 'reboot HOST',
  watch: 'record the running loads',
  pause: 'pause routine loads',
  unpause: 'resume routine loads',
  unwatch: 'check the recorded loads',
} as const;

export type StepAction = keyof typeof TITLES;

/** The reason of a step that a person has asked for, although nothing differs. */
export const REQUESTED_REASON = 'requested for this run';

/** Actions that stop a running node and start it again. The node may fail to come back. */
export const RESTART_ACTIONS: ReadonlySet<StepAction> = new Set([
  'restart',
  'move',
  'upgrade',
  'downgrade',
]);

export const LOAD_ACTIONS: ReadonlySet<StepAction> = new Set([
  'watch',
  'pause',
  'unpause',
  'unwatch',
]);

/** A task on one machine or in the cluster. Its operations run in order. Steps that run in parallel form a wave. */
export interface Step {
  readonly action: StepAction;
  readonly host: string | null;
  readonly service: ServiceName | null;
  /** Why the step is needed, as one clause. */
  readonly reason: string;
  readonly operations: readonly Operation[];
  /** Safety checks that must pass in the live cluster right before the step starts. */
  readonly gates: readonly SafetyGate[];
  /** Names what is unavailable during the step, or null. A step with an outage runs only with `allow_outage: true`. */
  readonly outage: string | null;
  /** The step begins only when the earlier steps of its wave have ended. */
  readonly waitsForEarlierSteps?: true;
}

/** A change that a deploy leaves for a later run, with the reason. */
export interface PostponedChange extends Refusal {
  /** Something is broken, so the run fails at its end. Absent if the change only waits for a person's decision. */
  readonly broken?: true;
}

export const asFailingPostponedChange = (problem: Refusal): PostponedChange => ({
  ...problem,
  broken: true,
});

/** Returns the postponed changes that make a run fail. */
export const failuresAmongPostponedChanges = (
  changes: readonly PostponedChange[] = [],
): Refusal[] => changes.flatMap(({ broken, ...problem }) => (broken === true ? [problem] : []));

/** The planner's decision after one observation. */
export type PlannerDecision =
  | {
      readonly kind: 'wave';
      readonly title: string;
      readonly steps: readonly Step[];
      /** A failed step does not fail the run, because the rule looks at the result and limits its own tries. */
      readonly isBestEffort?: true;
      /** If a step fails, the run goes on without it, and fails at its end. */
      readonly optional?: true;
    }
  | {
      readonly kind: 'wait';
      /**
       * The awaited event, such as `a leader answers`. The text identifies the wait, so it must not change meanwhile.
       */
      readonly reason: string;
      /** Machines to observe again during the wait. */
      readonly hosts_to_observe: readonly string[];
      readonly service: ServiceName | null;
      readonly limit_seconds: number;
      /** The key under `timeouts` that raises the limit; null only for an `optional` wait, whose end is no failure. */
      readonly limit_key: TimeoutKey | null;
      /** How a person goes on if the awaited event never happens, whatever the cause. */
      readonly advice?: Advice;
      /** Number of tablets that still await repair. The time limit starts again whenever this number falls. */
      readonly tablets_left?: number;
      /** Set if the run waits for tablets: how they keep it from going on, as one clause. */
      readonly replica_obstacle?: string;
      /**
       * Set if the wait may take days. After `limit_seconds`, the run ends successfully, and a later run checks again.
       */
      readonly may_take_days?: boolean;
      /** Set if the run goes on after `limit_seconds`, even though the awaited event has not happened. */
      readonly optional?: true;
      /** Changes that wait for other reasons; absent if there are none. */
      readonly postponed?: readonly PostponedChange[];
    }
  | {
      readonly kind: 'blocked';
      readonly problems: readonly PostponedChange[];
      /** A deploy postpones these changes, goes on with the rest, and lists them at its end. */
      readonly optional?: true;
    }
  | { readonly kind: 'done'; readonly postponed?: readonly PostponedChange[] };

/** Title of a step in plans, logs and reports: `restart starrocks-be on 10.0.0.11`. */
export function stepTitle(
  step: Pick<Step, 'action' | 'host' | 'service'> & Partial<Pick<Step, 'operations'>>,
): string {
  const { action, host, service, operations = [] } = step;
  // The title of a step on accounts holds people's names, in which HOST is no placeholder.
  const [first] = operations;
  if (first?.kind === 'sql' && 'account_changes' in first.statement) return first.statement.title;

  const [title = TITLES[action]] = operations.flatMap(
    operation => specialTitle(action, operation) ?? [],
  );
  return title.replaceAll(/SERVICE|HOST/g, word =>
    word === 'HOST' ? (host ?? 'the cluster') : String(service),
  );
}

/** Returns the title of a step that does, by this operation, something else than most steps of its kind. */
function specialTitle(action: StepAction, operation: Operation): string | null {
  switch (operation.kind) {
    case 'writeRecord':
      return titleOfRecordStep(action, operation);
    case 'writeFilter':
      return operation.filter === null ? 'remove the packet filter on HOST' : null;
    case 'asideStorage':
      return action === 'wake' ? 'move the cache of SERVICE on HOST aside, and start it' : null;
    case 'retire':
      return action === 'remember' ? 'prepare the empty FE on HOST to join again' : null;
    case 'sql': {
      const { statement } = operation;
      const allowsRepair =
        statement.kind === 'setSwitches' &&
        statement.switches.tablet_sched_max_scheduling_tablets !== '0';
      return action === 'hold' && allowsRepair ? 'allow tablet repair, with balancing off' : null;
    }
    default:
      return null;
  }
}

function titleOfRecordStep(action: StepAction, write: RecordWrite): string | null {
  switch (write.name) {
    case 'switches':
      return action === 'note' && write.value.switches === null
        ? 'delete the saved tablet balancing settings on HOST'
        : null;
    case 'image-guard':
      return action === 'guard' && write.value === null
        ? 'delete the saved setting for metadata images on HOST'
        : null;
    case 'canary':
      return write.value === null
        ? 'delete the record of the canary on HOST'
        : 'save on HOST which BEs are a canary';
    default:
      return null;
  }
}

/** Returns `address/service` of each node that these operations stop, even if only for a moment. */
export const stoppedNodes = (operations: readonly Operation[]): ReadonlySet<string> =>
  new Set(
    operations.flatMap(operation => {
      const node = serviceStoppedBy(operation);
      return node === null ? [] : [nodeKey(node.host, node.service)];
    }),
  );

/** Returns one sentence for each step that takes something away from clients while it runs. */
export const describeOutages = (
  steps: readonly Pick<Step, 'action' | 'host' | 'service' | 'outage'>[],
): string[] =>
  steps.flatMap(step =>
    step.outage === null ? [] : [`${stepTitle(step)} causes an outage of ${step.outage}.`],
  );

export type TimeoutKey = keyof ClusterJson['timeouts'];

/** Returns a wait that observes no machine. After `limit_seconds`, the run goes on without the awaited event. */
export const optionalWait = (
  reason: string,
  limit_seconds: number,
): Extract<PlannerDecision, { kind: 'wait' }> => ({
  kind: 'wait',
  reason,
  hosts_to_observe: [],
  service: null,
  limit_seconds,
  limit_key: null,
  optional: true,
});
