import type { ServiceName } from '#compiler/contract/cluster-json.ts';
import {
  type ClusterNode,
  type ClusterView,
  isComputeNode,
  isContainerUpToDate,
  isSelectedAndReachable,
} from '../cluster-view.ts';
import type { Container } from '../machines/observed-machine.ts';
import { blacklistedIds } from '../nodes/blacklists.ts';
import { isServing } from '../nodes/node-state.ts';
import { nodeHostAndPort } from '../nodes/placement.ts';
import { confPath } from '../settings/live-changes.ts';
import {
  lackingLiveSettings,
  settingDriftOfNode,
  withSettingDriftCleared,
} from '../settings/setting-drift.ts';
import { type LiveSettingChange, nodeKey, type SettingDrift, type World } from '../world.ts';
import type { SqlConfigDifference, SqlConfigReconciler } from './reconciler-types.ts';

/** Changes settings of a running node until its process ends. An FE passes them on to all other FEs. */
export interface SetSettingsStatement {
  readonly kind: 'setSettings';
  readonly service: ServiceName;
  /** The node's address, and the port by which the cluster knows it. */
  readonly node: { readonly host: string; readonly port: number };
  readonly settings: Readonly<Record<string, string>>;
  /**
   * `expected_digest` is the digest of the running container's definition. `digest` is the one that includes these settings.
   */
  readonly expected_digest: string;
  readonly digest: string;
  /** Set if this node is the first to get these values. The operation then succeeds only if the node stays healthy. */
  readonly is_first_trial?: true;
  /** The values that a failed trial goes back to, as in `LiveSettingChange`. */
  readonly rollback_values?: LiveSettingChange['rollback_values'];
}

/**
 * Applies the conf lines that a running node can take, so that it needs no restart. A line is applied again if the
 * running value has drifted from it.
 */
export const liveSettingsReconciler: SqlConfigReconciler<SetSettingsStatement> = {
  kind: 'setSettings',
  stepTitle: 'change settings of SERVICE on HOST live',
  nameInErrors: 'changing settings of',
  differences: view =>
    withTrialFirst(
      view,
      inTrialOrder(view).flatMap(node => differenceOf(view, node) ?? []),
    ),
  worldAfter: worldAfterSettingsChange,
  // The plan's safety proof already tells states apart by each container's digest and changing settings.
  proofKey: ({ setting_drift_by_node }) => JSON.stringify(setting_drift_by_node) ?? '',
};

type SettingsDifference = SqlConfigDifference<SetSettingsStatement>;

function withTrialFirst(
  { progress }: ClusterView,
  differences: SettingsDifference[],
): SettingsDifference[] {
  const isUntried = (key: string): boolean => !progress.tried_setting_assignments?.includes(key);
  const trial = differences.find(({ statement }) =>
    settingAssignmentKeys(statement).some(isUntried),
  );
  if (trial === undefined) return differences;

  return [
    {
      ...trial,
      waveTitle: 'try settings on one node first',
      statement: { ...trial.statement, is_first_trial: true },
    },
  ];
}

/**
 * Returns the live settings for the nodes that also need a restart. Only the process gets them, because the conf file belongs
 * to the container. The machine lists them as being changed until the node restarts, so that a revert sets them back.
 */
export function settingsAheadOfRestart(view: ClusterView): SettingsDifference[] {
  const differences = inTrialOrder(view).flatMap((node): SettingsDifference[] => {
    const { key, host, service, container } = node;
    const lacking = lackingLiveSettings(view.world, key);
    const isDue =
      lacking.length > 0 && !isContainerUpToDate(node) && canChangeSettingsLive(view, node);
    if (container === null || !isDue) return [];

    const settings = Object.fromEntries(
      lacking.map(({ name, expected_value }) => [name, expected_value]),
    );
    const { digest: expected_digest, started_at, settings_being_changed = [] } = container;
    const setting_names = [...new Set([...settings_being_changed, ...Object.keys(settings)])];
    const place = { service: service.name, expected_digest };
    return [
      {
        waveTitle: 'change settings without a restart',
        nodeOrHost: node,
        reason: lacking.map(describeDrift).join(', '),
        operationsBefore: [
          { kind: 'announce', host: host.address, ...place, started_at, setting_names },
        ],
        statement: {
          kind: 'setSettings',
          ...place,
          node: nodeHostAndPort(node),
          settings,
          digest: service.digest,
        },
      },
    ];
  });
  return withTrialFirst(view, differences);
}

const describeDrift = ({ name, running_value, expected_value }: SettingDrift): string =>
  `${name} ${running_value} → ${expected_value}`;

/**
 * Simulates the statement: the node's running values of these settings no longer count as drifted. Changed conf lines
 * count as applied only later, when the `settle` operation has recorded them on the machine.
 */
export function worldAfterSettingsChange(
  world: World,
  { node, service, settings: values }: SetSettingsStatement,
): World {
  return withSettingDriftCleared(world, nodeKey(node.host, service), Object.keys(values));
}

/**
 * Returns one key for each value of the statement, such as `fe NAME = VALUE`. All FEs share a key, and so do all BEs.
 */
export const settingAssignmentKeys = ({
  service,
  settings: values,
}: SetSettingsStatement): string[] =>
  Object.entries(values).map(
    ([name, value]) => `${service === 'starrocks-fe' ? 'fe' : 'be'} ${name} = ${value}`,
  );

/**
 * Orders the nodes for the trial: the leader first, compute nodes last. Many settings act only on the leader, or only
 * on a BE with tablets, so another node would stay healthy with any value.
 */
const inTrialOrder = ({ frontends, backends, rows }: ClusterView): ClusterNode[] => [
  ...frontends.toSorted(
    (a, b) => Number(b.host.address === rows?.leader) - Number(a.host.address === rows?.leader),
  ),
  ...backends.toSorted((a, b) => Number(isComputeNode(a)) - Number(isComputeNode(b))),
];

/** Whether this run can change settings of the running node by SQL. */
export function canChangeSettingsLive(view: ClusterView, node: ClusterNode): boolean {
  const { service, container, row } = node;
  if (!isSelectedAndReachable(node) || !isServing(node) || container === null || row === null)
    return false;
  if (container.digest_needing_restart === service.digest) return false;
  // An FE sends no statement to a BE on its blacklist.
  if ('id' in row && blacklistedIds(view.world).has(row.id)) return false;

  // An FE passes the statement on to all other FEs, so the run must be allowed to change them all.
  return service.kind === 'fe'
    ? view.frontends.every(frontend => frontend.isSelectedForRun || frontend.host.maintenance)
    : mayUpdate(view, row);
}

/** Whether this run gives the running node a changed conf file without a restart. */
export const takesNewConfLive = (view: ClusterView, node: ClusterNode): boolean =>
  !isContainerUpToDate(node) && differenceOf(view, node) !== null;

function differenceOf(view: ClusterView, node: ClusterNode): SettingsDifference | null {
  const { key, host, service, container } = node;
  const change = pendingLiveChange(view, node);
  // A node that differs in more than live settings restarts instead.
  if (container === null || (change === null && !isContainerUpToDate(node))) return null;

  const drift = settingDriftOfNode(view.world, key).flatMap(({ value_to_send, ...setting }) =>
    value_to_send === undefined ? [] : [{ ...setting, value_to_send }],
  );
  const values = {
    ...Object.fromEntries(drift.map(({ name, value_to_send }) => [name, value_to_send])),
    ...change?.settings,
  };
  if (Object.keys(values).length === 0 || !canChangeSettingsLive(view, node)) return null;

  const { digest } = service;
  const path = change?.conf_path ?? confPath(host, service.name);
  const envPaths =
    change?.env_path === undefined || isContainerUpToDate(node) ? [] : [change.env_path];
  const reasons = [
    ...(isContainerUpToDate(node)
      ? describeRepeatedSettings(change, drift)
      : [describeFiles(view, node, path, envPaths)]),
    ...drift.map(describeDrift),
  ];

  const process = {
    host: host.address,
    service: service.name,
    expected_digest: container.digest,
    started_at: container.started_at,
  };
  return {
    waveTitle: 'change settings without a restart',
    nodeOrHost: node,
    reason: reasons.join(', '),
    operationsBefore: [{ kind: 'announce', ...process, setting_names: Object.keys(values) }],
    statement: {
      kind: 'setSettings',
      service: service.name,
      node: nodeHostAndPort(node),
      settings: values,
      expected_digest: container.digest,
      digest,
      ...(change?.rollback_values !== undefined && { rollback_values: change.rollback_values }),
    },
    operationsAfter: [
      // A container must not count for the new digest while a restart would bring the old value back.
      ...envPaths.map(
        envPath =>
          ({
            kind: 'refresh',
            host: host.address,
            digest: host.digest,
            only_paths: [envPath],
          }) as const,
      ),
      { kind: 'settle', ...process, digest, conf_path: path },
    ],
  };
}

/** Names the settings that a killed run may have changed, and that are sent again although they show no drift. */
const describeRepeatedSettings = (
  change: LiveSettingChange | null,
  drift: readonly SettingDrift[],
): string[] =>
  Object.entries(change?.settings ?? {})
    .filter(([name]) => drift.every(drifted => drifted.name !== name))
    .map(([name, value]) => `${name} = ${value} again`);

/** Names the changed settings in these files of the node; only the conf file if their old texts are unknown. */
function describeFiles(
  { world }: ClusterView,
  { host }: ClusterNode,
  path: string,
  envPaths: readonly string[],
): string {
  const texts = [path, ...envPaths].flatMap(
    file => world.change_texts_by_conf?.[`${host.address}/${file}`] ?? [],
  );
  return texts.join(', ') || `${path} differs`;
}

/**
 * Returns the settings that the node can change live to match cluster.yaml; null if there are none, or if its container
 * differs in other ways too.
 */
function pendingLiveChange({ world }: ClusterView, node: ClusterNode): LiveSettingChange | null {
  const { container, service } = node;
  const change = world.live_changes_by_node?.[node.key];
  if (container === null || (isContainerUpToDate(node) && !isChanging(container))) return null;

  return change?.from_digest === container.digest && change.to_digest === service.digest
    ? change
    : null;
}

const isChanging = ({ settings_being_changed = [] }: Container): boolean =>
  settings_being_changed.length > 0;

/**
 * Whether the deploy's SQL user can change the settings of this BE. Only root may do so without an extra grant
 * (ColumnPrivilege.java), and a session reaches only the nodes of its own warehouse.
 */
const mayUpdate = (
  { desired }: ClusterView,
  { raw_columns }: NonNullable<ClusterNode['row']>,
): boolean =>
  desired.user === undefined && /^(default_warehouse)?$/.test(raw_columns['WarehouseName'] ?? '');
