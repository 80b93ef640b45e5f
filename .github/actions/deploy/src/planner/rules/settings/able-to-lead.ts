/** No run gives a follower a value with which it cannot lead, or stops the leader while a follower has such a value. */
import { joinWithAnd } from '#compiler/base/message-text.ts';
import {
  type Advice,
  anyOf,
  byHand,
  command,
  DEPLOY,
  RUN_AGAIN,
  revertKey,
  way,
} from '#compiler/base/way-out.ts';
import { isAtLeast } from '#compiler/releases/release-table.ts';
import {
  allFrontends,
  type ClusterView,
  type FeNode,
  isContainerUpToDate,
  isSelectedAndReachable,
  runsDeclaredContainer,
} from '../../world/cluster-view.ts';
import { isDown } from '../../world/nodes/node-state.ts';
import { planProblem, type Refusal } from '../../world/refusal.ts';
import { releaseAt } from '../../world/releases/running-release.ts';
import { LEADER_SETTINGS, type LeaderSetting } from '../../world/settings/leader-settings.ts';
import type { LeaderSettingsOfFrontend } from '../../world/world.ts';
import { provenLeader, runningLeader } from '../restarts/leader-first.ts';

type Variables = ReadonlyMap<string, string>;

/** The secrets of the nodes, by `address/service`. The planner has none, so a run asks once more when it has read them. */
export interface SecretsOfNodes {
  readonly stored: (node: string) => Variables | undefined;
  /** undefined for a node that the run does not start. */
  readonly atStart: (node: string) => Variables | undefined;
}

const NO_SECRETS: SecretsOfNodes = { stored: () => undefined, atStart: () => undefined };

/** Stands for a value that is in a secret which was not read. */
const UNREAD = Symbol('unread');
type Value = string | typeof UNREAD;

interface Comparison {
  readonly view: ClusterView;
  readonly setting: LeaderSetting;
  readonly secrets: SecretsOfNodes;
}

/** Refuses a run after whose steps an election could find no FE that is able to lead. */
export function unableToLeadProblems(view: ClusterView, secrets = NO_SECRETS): Refusal[] {
  if (Object.keys(view.world.leader_settings_by_fe ?? {}).length === 0) return [];

  return LEADER_SETTINGS.flatMap(setting => {
    const comparison = { view, setting, secrets };
    return (
      malformedValueProblem(comparison) ??
      changedValueProblem(comparison) ??
      changedSecretProblem(comparison) ??
      disagreementProblem(comparison) ??
      []
    );
  });
}

type ConfFile = keyof LeaderSettingsOfFrontend;

/** The facts are from before the run's first step. */
function presentFileOf({ world, progress, leavingFrontends }: ClusterView, node: FeNode): ConfFile {
  const hasRunStartedIt =
    progress.redefined_nodes?.includes(node.key) === true || node.key in progress.started_nodes;
  if (world.leader_settings_by_fe?.[node.host.address]?.loaded !== undefined && !hasRunStartedIt)
    return 'loaded';
  return isContainerUpToDate(node) && !leavingFrontends.includes(node) ? 'declared' : 'installed';
}

/** Returns the file with which the run starts the FE; null if it brings the FE none. */
function nextFileOf({ request }: ClusterView, node: FeNode): ConfFile | null {
  if (!isSelectedAndReachable(node)) return null;
  if (request.intent === 'converge') return runsDeclaredContainer(node) ? null : 'declared';
  return request.intent === 'restart' ? 'installed' : null;
}

function valueIn(
  { view, setting }: Comparison,
  node: FeNode,
  file: ConfFile,
  secrets?: Variables,
): Value | undefined {
  const values = view.world.leader_settings_by_fe?.[node.host.address]?.[file];
  if (values === undefined) return undefined;

  const written = values[setting.name] ?? '';
  const variable = /^\$\{(\w+)\}$/.exec(written)?.[1];
  const value = variable === undefined ? written : secrets?.get(variable) || UNREAD;
  return value === UNREAD ? value : setting.normalize(value.trim());
}

const isReadBy = ({ since }: LeaderSetting, release: string | null): boolean =>
  since === undefined || release === null || isAtLeast(release, since);

/** A release that ignores the setting runs with its default. Returns undefined if the value is unknown. */
function presentValueOf(comparison: Comparison, node: FeNode): Value | undefined {
  const { view, setting, secrets } = comparison;
  if (node.container === null) return undefined;
  if (!isReadBy(setting, releaseAt(node))) return '';
  return valueIn(comparison, node, presentFileOf(view, node), secrets.stored(node.key));
}

/** Returns the value that the FE has after this run; undefined if it is unknown, or if its release ignores it. */
function finalValueOf(comparison: Comparison, node: FeNode): Value | undefined {
  const { view, setting, secrets } = comparison;
  const file = nextFileOf(view, node) ?? presentFileOf(view, node);
  if (file !== 'declared' && node.container === null) return undefined;
  if (!isReadBy(setting, file === 'declared' ? view.desired.version : releaseAt(node)))
    return undefined;
  return valueIn(comparison, node, file, secrets.atStart(node.key) ?? secrets.stored(node.key));
}

const followersOf = ({ frontends }: ClusterView): FeNode[] =>
  frontends.filter(({ service }) => service.role === 'follower');

const isStartedByRun = ({ view, secrets }: Comparison, node: FeNode): boolean =>
  nextFileOf(view, node) !== null || secrets.atStart(node.key) !== undefined;

const areDifferent = (a: Value, b: Value): boolean =>
  a === UNREAD || b === UNREAD ? a === '' || b === '' : a !== b;

/** Returns the value of the metadata; undefined without a leader, so that nothing blocks the revert of a wrong value. */
function fixedValueOf(comparison: Comparison): Value | undefined {
  const { view } = comparison;
  const leader = provenLeader(view);
  if (leader === null) return undefined;

  const ofLeader = presentValueOf(comparison, leader);
  if (ofLeader !== undefined) return ofLeader;

  const ofOthers = new Set(
    allFrontends(view).flatMap(node => presentValueOf(comparison, node) ?? []),
  );
  return ofOthers.size === 1 ? [...ofOthers][0] : undefined;
}

const hostsOf = (nodes: readonly FeNode[]): string =>
  joinWithAnd(nodes.map(({ host }) => host.address));

const problemOf = (message: string, advice: Advice): Refusal =>
  planProblem('E_CANNOT_LEAD', null, message, advice);

function adviceToPutBack({ name, isSecret }: LeaderSetting, fixed: Value): Advice {
  const text = isSecret
    ? `put \`${name}\` back, with the value that the cluster has`
    : `write \`${name}: ${fixed === '' ? 'false' : 'true'}\` under \`fe_conf\``;
  return way`${revertKey(`${isSecret ? 'fe_secrets' : 'fe_conf'}.${name}`, text)}, and ${DEPLOY}. Only a new cluster can have another value.`;
}

function malformedValueProblem(comparison: Comparison): Refusal | null {
  const { name, form } = comparison.setting;
  const isMalformed = (node: FeNode): boolean => {
    const value = isStartedByRun(comparison, node) ? finalValueOf(comparison, node) : undefined;
    return typeof value === 'string' && value !== '' && form?.pattern.test(value) === false;
  };
  if (form === undefined || !followersOf(comparison.view).some(isMalformed)) return null;

  return problemOf(
    `\`${name}\` is not ${form.text}. An FE with that value exits when it is elected.`,
    way`${byHand('other', 'Correct the value')}, and ${RUN_AGAIN}.`,
  );
}

function changedValueProblem(comparison: Comparison): Refusal | null {
  const { view, setting } = comparison;
  const fixed = fixedValueOf(comparison);
  if (fixed === undefined || (fixed === '' && setting.canBeAdded)) return null;

  const unable = followersOf(view).filter(node =>
    areDifferent(finalValueOf(comparison, node) ?? fixed, fixed),
  );
  const started = unable.filter(node => isStartedByRun(comparison, node));
  const advice = adviceToPutBack(setting, fixed);
  if (started.length > 0)
    return problemOf(
      `This run would start the FE on ${hostsOf(started)} with another \`${setting.name}\` than the cluster has. Such an FE looks healthy, and exits when it is elected.`,
      advice,
    );

  const running = unable.filter(node => !isDown(node));
  if (running.length === 0 || !stopsLeader(view)) return null;
  return problemOf(
    `This run would stop the leader, but the FE on ${hostsOf(running)} has another \`${setting.name}\` than the cluster, and exits when it is elected.`,
    advice,
  );
}

function stopsLeader(view: ClusterView): boolean {
  const { intent, hosts, service } = view.request;
  const leader = runningLeader(view);
  if (leader === null || !isSelectedAndReachable(leader)) return false;

  if (intent === 'converge')
    return view.leavingFrontends.includes(leader) || !runsDeclaredContainer(leader);
  return (
    intent === 'restart' ||
    intent === 'reboot' ||
    (intent === 'stop' && (hosts !== null || service !== null))
  );
}

/** A start overwrites the only copy of a secret that the machine has. Without a leader, only a person knows the right one. */
function changedSecretProblem(comparison: Comparison): Refusal | null {
  const { view, setting, secrets } = comparison;
  if (typeof fixedValueOf(comparison) === 'string' || view.request.revertsSecrets === true)
    return null;

  const getsOtherSecret = (node: FeNode): boolean => {
    const [before, after] = [secrets.stored, secrets.atStart].map(of =>
      valueIn(comparison, node, presentFileOf(view, node), of(node.key)),
    );
    const wasUsable = typeof before === 'string' && setting.form?.pattern.test(before) !== false;
    return wasUsable && typeof after === 'string' && after !== before;
  };
  const changing = followersOf(view).filter(getsOtherSecret);
  if (changing.length === 0) return null;

  const verb = view.request.intent === 'converge' ? 'deploy' : 'start';
  return problemOf(
    `This run has another \`${setting.name}\` than the FE on ${hostsOf(changing)}. An FE exits when it is elected, unless it has the value of its metadata.`,
    anyOf(
      way`${byHand('other', 'Give the variable its old value')}, and ${RUN_AGAIN}.`,
      way`If the FEs have the wrong one, run ${command(verb, {}, { 'revert-secrets': '' })}.`,
    ),
  );
}

/** While the metadata has no value yet, the next leader fixes its own. */
function disagreementProblem(comparison: Comparison): Refusal | null {
  const { view, setting, secrets } = comparison;
  const fixed = fixedValueOf(comparison);
  const followers = followersOf(view);
  const isOpen = fixed === undefined || (fixed === '' && setting.canBeAdded);
  if (!isOpen || !followers.some(node => isStartedByRun(comparison, node))) return null;
  if (
    fixed === undefined &&
    (view.request.intent !== 'converge' || !isReadBy(setting, view.desired.version))
  )
    return null;

  // Without a leader, the run may be a revert, and must not wait for a machine that is away.
  const valueToCompare = (node: FeNode): Value | undefined =>
    fixed === undefined
      ? valueIn(comparison, node, 'declared', secrets.atStart(node.key))
      : (finalValueOf(comparison, node) ?? (node.row === null ? undefined : fixed));
  const values = followers.flatMap(node => valueToCompare(node) ?? []);
  if (!values.some(a => values.some(b => areDifferent(a, b)))) return null;

  return problemOf(
    `The followers would not all have the same \`${setting.name}\`. Once one of them has led, the others exit when they are elected.`,
    way`${byHand('other', 'Set it under `defaults` only')}, and ${DEPLOY} to all FEs at once.`,
  );
}
