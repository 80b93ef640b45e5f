import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { settingDefault } from '#compiler/releases/live-settings.ts';
import {
  type ClusterNode,
  type ClusterView,
  isContainerUpToDate,
  staleFiles,
} from '../cluster-view.ts';
import { isCrashLooping } from '../nodes/node-state.ts';
import { findReachedMachine, type JournalSkippingChange, type World } from '../world.ts';
import { parseConfBoolean } from './conf-values.ts';
import { confPath, type MachineFileReader } from './live-changes.ts';
import { parseCompiledConf } from './parse-conf.ts';
import { handEditsOfNode } from './setting-drift.ts';

/*
 * With some settings, an FE skips journal entries that it cannot replay (GlobalStateMgr.canSkipBadReplayedJournal,
 * EditLog.loadJournal). The entries stay in the journal, and each start meets them again, until an image of the
 * metadata has replaced them. So the FE needs the setting for that long (StarRocks' Meta_recovery.md).
 */

export const SKIP_UNKNOWN_ENTRIES = 'metadata_ignore_unknown_operation_type';
/** A list of journal ids with commas between them. */
export const SKIP_ENTRIES_BY_ID = 'metadata_journal_skip_bad_journal_ids';

/** The switches among these settings, each with its aliases. */
const SWITCHES: readonly (readonly [name: string, ...aliases: string[]])[] = [
  [SKIP_UNKNOWN_ENTRIES, 'ignore_unknown_log_id'],
  ['metadata_ignore_unknown_subtype'],
  ['metadata_journal_ignore_replay_failure'],
  ['metadata_enable_recovery_mode'],
];

/** The value of each setting with which an FE skips entries, by name. */
type Skipping = ReadonlyMap<string, string>;

function skippingOf(confText: string, release: string): Skipping {
  const conf = parseCompiledConf(confText, {});
  const isOn = (names: (typeof SWITCHES)[number]): boolean => {
    const written = names.map(name => conf.get(name)).find(value => value !== undefined);
    return parseConfBoolean(written ?? settingDefault('fe', names[0], release) ?? '') === true;
  };

  const skipping = new Map(SWITCHES.filter(isOn).map(([name]) => [name, 'true']));
  const ids = (conf.get(SKIP_ENTRIES_BY_ID) ?? '').split(',').map(id => id.trim());
  if (ids.some(Boolean)) skipping.set(SKIP_ENTRIES_BY_ID, ids.filter(Boolean).join(','));
  return skipping;
}

/** Returns the settings of `skipping` that skip an entry which `baseline` does not. */
function skippedOnlyBy(skipping: Skipping, baseline: Skipping): Record<string, string> {
  const skipsMore = ([name, value]: readonly [string, string]): boolean =>
    value.split(',').some(part => baseline.get(name)?.split(',').includes(part) !== true);
  return Object.fromEntries([...skipping].filter(skipsMore));
}

/**
 * Returns for each FE, by address, how cluster.yaml changes the journal entries that it skips. FEs without such a change
 * are left out.
 * @param texts.deployedText must include hand edits, because StarRocks' documentation tells people to edit fe.conf
 */
export function findJournalSkippingChanges(
  { hosts, version }: ClusterJson,
  texts: { readonly declaredText: MachineFileReader; readonly deployedText: MachineFileReader },
  world: Pick<World, 'hosts'>,
): Readonly<Record<string, JournalSkippingChange>> {
  const changesByAddress: Record<string, JournalSkippingChange> = {};

  for (const host of hosts.filter(({ fe }) => fe !== null)) {
    const conf_path = confPath(host, 'starrocks-fe');
    const deployedText = texts.deployedText(host.address, conf_path);
    const declaredText = texts.declaredText(host.address, conf_path);
    if (deployedText === undefined || declaredText === undefined || deployedText === declaredText)
      continue;

    const deployed = skippingOf(deployedText, version);
    const declared = skippingOf(declaredText, version);
    const removed_values = skippedOnlyBy(deployed, declared);
    const skips_more = Object.keys(skippedOnlyBy(declared, deployed)).length > 0;
    if (Object.keys(removed_values).length === 0 && !skips_more) continue;

    const image_journal_id =
      findReachedMachine(world.hosts, host.address)?.fe.image_journal_id ?? null;
    changesByAddress[host.address] = { conf_path, removed_values, skips_more, image_journal_id };
  }

  return changesByAddress;
}

/** Returns the change that this run would bring to the FE; null if there is none, or if it has no journal to replay. */
function pendingChangeOf(view: ClusterView, node: ClusterNode): JournalSkippingChange | null {
  const { host, machine, service, state } = node;
  const change = view.world.journal_skipping_by_fe?.[host.address];
  if (change === undefined || machine === null || service.kind !== 'fe' || state.data !== 'current')
    return null;

  return getsDeclaredConf(view, node) && staleFiles(host, machine).includes(change.conf_path)
    ? change
    : null;
}

/** A deploy keeps the hand edits with which a node runs, unless it restarts the node. `restart` only undoes those. */
function getsDeclaredConf({ world, request }: ClusterView, node: ClusterNode): boolean {
  const differsOnlyByHand =
    isContainerUpToDate(node) && handEditsOfNode(world, node.key).length > 0;
  return request.intent === 'restart' ? differsOnlyByHand : !differsOnlyByHand;
}

/** Returns the settings with which this FE skips entries that its declared definition would not, with their values. */
export function removedSkipSettings(
  view: ClusterView,
  node: ClusterNode,
): [name: string, value: string][] {
  const change = pendingChangeOf(view, node);

  // A setting with which the FE crashes has not helped, so a person may correct it. Keeping it would skip a good entry.
  const isCorrection = change?.skips_more === true && isCrashLooping(node);
  return isCorrection ? [] : Object.entries(change?.removed_values ?? {});
}

export const stopsSkippingEntries = (view: ClusterView, node: ClusterNode): boolean =>
  removedSkipSettings(view, node).length > 0;

export const beginsToSkipEntries = (view: ClusterView, node: ClusterNode): boolean =>
  pendingChangeOf(view, node)?.skips_more === true;
