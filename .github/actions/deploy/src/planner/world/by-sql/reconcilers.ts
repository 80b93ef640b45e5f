import { abbreviateList, joinWithAnd } from '#compiler/base/message-text.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { endpointPropertyOf, volumeEndpointOf } from '#compiler/contract/s3-endpoint.ts';
import { sqlVariableDefault } from '#compiler/releases/known-settings.ts';
import { normalizeSqlMode } from '#compiler/releases/variable-kinds.ts';
import {
  ACCOUNT_MANAGER_ROLE,
  type ManagedAccounts,
  managedAccountsOf,
} from '../accounts/manager-rights.ts';
import { updateBackendRow, updateClusterRows } from '../build-world.ts';
import {
  type ClusterNode,
  type ClusterView,
  isComputeNode,
  isSelectedAndReachable,
} from '../cluster-view.ts';
import type { MachineOperation } from '../machine-operations.ts';
import { nodeHostAndPort } from '../nodes/placement.ts';
import type { ClusterStatusRows, GlobalVariable, StorageVolume } from '../nodes/status-rows.ts';
import { releaseAt } from '../releases/running-release.ts';
import { confValueEqualsReportedValue } from '../settings/conf-values.ts';
import { isHeldByOutdatedKeys } from '../settings/outdated-secrets.ts';
import { type World, wantedLocationLabel } from '../world.ts';
import { grantAccessReconciler, revokeAccessReconciler } from './accounts.ts';
import { BACKUP_ROLES, needsBackupRoles } from './backup-roles.ts';
import type {
  SqlConfigDeviation,
  SqlConfigDifference,
  SqlConfigReconciler,
} from './reconciler-types.ts';
import { isRootPasswordUndecided } from './root-password.ts';
import { liveSettingsReconciler } from './settings.ts';
import { tableReplicasReconciler } from './table-replicas.ts';

const ROOT_WITHOUT_PASSWORD: SqlConfigDeviation = {
  kind: 'root-open',
  expected: 'root with the configured password',
  found: 'root logs in with no password',
  message: 'root logs in with no password, although cluster.yaml asks for one.',
  hint: 'Deploy again: it sets the password while root has none.',
};

const ROOT_WITH_BOOTSTRAP_PASSWORD: SqlConfigDeviation = {
  ...ROOT_WITHOUT_PASSWORD,
  found: 'root still has the password of the bootstrap, which only deploys know',
  message: 'root still has the password of the bootstrap, which only deploys know.',
  hint: 'Deploy again: it sets the configured password.',
};

/** Sets the password of StarRocks' root user to the configured one, if root has no password yet. */
const rootPasswordReconciler: SqlConfigReconciler<{ readonly kind: 'setRootPassword' }> = {
  kind: 'setRootPassword',
  stepTitle: "set root's password",
  nameInErrors: "setting root's password",
  headline: () => "sets root's password",
  differences({ rows, desired }) {
    if (rows?.root_lacks_password !== true || isRootPasswordUndecided(desired, rows)) return [];
    return [
      {
        waveTitle: rootPasswordReconciler.stepTitle,
        nodeOrHost: null,
        reason: 'cluster.yaml asks for one',
        statement: { kind: 'setRootPassword' },
        ...(desired.password_env !== null && {
          deviationIfUnfixed: rows.root_has_bootstrap_password
            ? ROOT_WITH_BOOTSTRAP_PASSWORD
            : ROOT_WITHOUT_PASSWORD,
        }),
      },
    ];
  },
  worldAfter: world =>
    updateClusterRows(world, () => ({
      root_lacks_password: false,
      root_has_bootstrap_password: false,
    })),
  founded: ({ password_env }) =>
    password_env === null ? {} : { root_lacks_password: true, root_has_bootstrap_password: true },
  reviewed(world, base, head) {
    // Under the default, root may or may not have a password. A review names the step that may be needed.
    const mayHaveNone =
      base.password_env === null ||
      (base.password_by_default === true && !head.password_by_default);
    return updateClusterRows(world, () => ({
      root_lacks_password: mayHaveNone && head.password_env !== null,
    }));
  },
  proofKey: (_, rows) => `${rows.root_lacks_password} ${rows.root_has_bootstrap_password === true}`,
};

/**
 * Creates the StarRocks user that cluster.yaml names, with the rights that a deploy needs. The run does this as root.
 */
const deployUserReconciler: SqlConfigReconciler<{
  readonly kind: 'createUser';
  readonly manages?: ManagedAccounts;
}> = {
  kind: 'createUser',
  stepTitle: 'create the StarRocks user for deploys',
  nameInErrors: 'creating the user',
  differences({ rows, desired }) {
    if (rows?.deploy_user_missing !== true) return [];

    const roles = needsBackupRoles(desired)
      ? `, and for backups the roles ${joinWithAnd(BACKUP_ROLES)}`
      : '';
    const manages = managedAccountsOf(desired);
    const forAccounts = manages ? `, and for \`accounts\` the role ${ACCOUNT_MANAGER_ROLE}` : '';
    const reason = `${desired.user} does not exist yet, or has another password. A new user gets root's password${roles}${forAccounts}`;
    return [
      {
        waveTitle: deployUserReconciler.stepTitle,
        nodeOrHost: null,
        reason,
        statement: { kind: 'createUser', ...(manages && { manages }) },
      },
    ];
  },
  worldAfter: world => updateClusterRows(world, () => ({ deploy_user_missing: false })),
  founded: desired => ({ deploy_user_missing: desired.user !== undefined }),
  reviewed: (world, base, head) =>
    updateClusterRows(world, () => ({
      deploy_user_missing: head.user !== undefined && head.user !== base.user,
    })),
  proofKey: (_, { deploy_user_missing }) => String(deploy_user_missing === true),
};

/*
 * StarRocks accepts a storage volume that it cannot write to, and a cluster with tables cannot be bootstrapped again on
 * another one. So a deploy tests a write before it bootstraps the cluster, and before it changes the volume.
 */

/** Returns the operations that test a write to object storage from the node's machine; [] without shared data. */
export const objectStorageWriteTestOperations = (
  { desired }: ClusterView,
  { host }: Pick<ClusterNode, 'host'>,
): readonly MachineOperation[] =>
  desired.shared_data === undefined ? [] : [{ kind: 'tryVolume', host: host.address }];

/** Returns `endpoint OLD → NEW`; null if it stays, or if cluster.yaml keeps it secret. */
export function endpointChangeOf({ desired: { shared_data }, rows }: ClusterView): string | null {
  const volume = rows?.volume;
  if (!volume || volume.is_up_to_date || shared_data === undefined) return null;
  if (endpointPropertyOf(shared_data.location) in shared_data.secrets) return null;

  const from = volume.endpoint || 'default';
  const to = volumeEndpointOf(shared_data) || 'default';
  return from === to ? null : `endpoint ${from} → ${to}`;
}

function whyVolumeIsSet(view: ClusterView, volume: StorageVolume | null): string {
  if (volume === null) return 'the cluster has no storage volume yet';
  if (volume.is_up_to_date) return `${volume.name} is not the default`;

  const changeOtherThanEndpoint =
    volume.keys_of_run === 'new' ? 'it gets new keys' : 'its properties or secrets differ';
  return endpointChangeOf(view) ?? changeOtherThanEndpoint;
}

/** Creates the storage volume or updates its properties and secrets, and makes it the default volume. */
const storageVolumeReconciler: SqlConfigReconciler<{ readonly kind: 'setVolume' }> = {
  kind: 'setVolume',
  stepTitle: 'set the storage volume',
  nameInErrors: 'setting the storage volume',
  headline: ({ reasonsText }) => `sets the storage volume (${reasonsText})`,
  differences(view) {
    const volume = view.rows?.volume;
    if (volume === undefined || (volume?.is_up_to_date && volume.is_default)) return [];
    if (isHeldByOutdatedKeys(volume)) return [];

    const testingNode = view.frontends.find(isSelectedAndReachable);
    if (testingNode === undefined) return [];

    const reason = whyVolumeIsSet(view, volume);
    const statement = { kind: 'setVolume' } as const;
    return [
      {
        waveTitle: storageVolumeReconciler.stepTitle,
        nodeOrHost: testingNode.host.address,
        reason,
        operationsBefore: objectStorageWriteTestOperations(view, testingNode),
        statement,
      },
    ];
  },
  worldAfter: (world, _, { shared_data }) =>
    updateClusterRows(world, () => ({
      volume: {
        name: 'volume',
        location: shared_data?.location ?? '',
        is_default: true,
        is_up_to_date: true,
      },
    })),
  founded: ({ shared_data }) => (shared_data === undefined ? {} : { volume: null }),
  reviewed(world, base, head) {
    const endpoint = base.shared_data && volumeEndpointOf(base.shared_data);
    const isUpToDate = JSON.stringify(base.shared_data) === JSON.stringify(head.shared_data);
    return updateClusterRows(world, rows =>
      rows.volume
        ? { volume: { ...rows.volume, ...(endpoint && { endpoint }), is_up_to_date: isUpToDate } }
        : {},
    );
  },
  proofKey: (_, rows) => JSON.stringify(rows.volume) ?? '',
};

interface SetLocation {
  readonly kind: 'setLocation';
  readonly host: string;
  readonly port: number;
  readonly location: string;
}

/** Sets each BE's location label, and clears a label that was removed from cluster.yaml. */
const locationLabelReconciler: SqlConfigReconciler<SetLocation> = {
  kind: 'setLocation',
  stepTitle: 'label SERVICE on HOST',
  nameInErrors: 'labelling the BE',
  headline: ({ hostsText }) => `labels ${hostsText}`,
  differences: view =>
    view.backends.flatMap((node): SqlConfigDifference<SetLocation>[] => {
      const { host, row } = node;
      const location = wantedLocationLabel(view.world, host);
      if (isComputeNode(node) || row === null || location === null || row.location === location)
        return [];

      return [
        {
          waveTitle: 'set location labels',
          nodeOrHost: node,
          reason:
            location === ''
              ? `cluster.yaml no longer names ${row.location}`
              : `its location is ${location}`,
          statement: { kind: 'setLocation', ...nodeHostAndPort(node), location },
          deviationIfUnfixed: {
            kind: 'wrong-location',
            expected: location || 'no location',
            found: row.location || 'no location',
            hint: 'Deploy again: it sets the label.',
          },
        },
      ];
    }),
  worldAfter: (world, { location, host, port }) =>
    updateBackendRow(world, { host, port }, { location }),
  // Empty, because the key by which the proof identifies a cluster state already includes each BE's label.
  proofKey: () => '',
};

export interface SetVariablesStatement {
  readonly kind: 'setVariables';
  /** The new value of each global variable, by name; null resets it to StarRocks' default. */
  readonly valuesByName: Readonly<Record<string, string | null>>;
}

/** Returns the names of the variables that a run has to read. */
export const variablesToRead = (
  { variables }: ClusterJson,
  { old_values_by_variable }: Pick<World, 'old_values_by_variable'>,
): string[] => Object.keys({ ...variables, ...old_values_by_variable });

/** Whether a global variable has the expected value. If `expected` is null, it must have StarRocks' default. */
export function variableHasValue(
  name: string,
  variable: GlobalVariable | undefined,
  expected: string | null,
): boolean {
  if (variable === undefined) return false;
  if (expected === null) return variable.isDefault;

  return name === 'sql_mode'
    ? normalizeSqlMode(variable.value) === normalizeSqlMode(expected)
    : confValueEqualsReportedValue(variable.value, expected);
}

const VARIABLES_SHOWN = 5;

/**
 * Sets global variables to their declared values. Resets a variable that was removed from cluster.yaml, if it still has
 * a value that the file once gave it. Leaves all others alone: an upgrade keeps the old release's defaults, so an
 * unusual value does not prove that a person has set it.
 */
const globalVariablesReconciler: SqlConfigReconciler<SetVariablesStatement> = {
  kind: 'setVariables',
  stepTitle: 'set global variables',
  nameInErrors: 'setting global variables',
  headline: ({ reasonsText }) => `sets ${reasonsText}`,
  differences({ desired, world, rows, frontends }) {
    const variables = rows?.variables;
    if (variables === undefined) return [];

    // While an upgrade waits, so does a variable that only the new release has.
    const hasOtherRelease = frontends.some(
      node => (releaseAt(node) ?? desired.version) !== desired.version,
    );
    const exists = (name: string): boolean => variables[name] !== undefined || !hasOtherRelease;

    const resets = Object.entries(world.old_values_by_variable ?? {}).flatMap(
      ([name, oldValues]) =>
        oldValues.some(value => variableHasValue(name, variables[name], value))
          ? [[name, null] as const]
          : [],
    );
    const changes = [...Object.entries(desired.variables ?? {}), ...resets].filter(
      ([name, newValue]) => exists(name) && !variableHasValue(name, variables[name], newValue),
    );
    if (changes.length === 0) return [];

    const shown = (value: string | null) => (value === '' ? 'empty' : (value ?? 'default'));
    const texts = changes.map(([name, newValue]) => {
      const oldValue = variables[name]?.value;
      return oldValue === undefined
        ? `${name} = ${shown(newValue)}`
        : `${name} ${shown(oldValue)} → ${shown(newValue)}`;
    });

    const statement = { kind: 'setVariables', valuesByName: Object.fromEntries(changes) } as const;
    return [
      {
        waveTitle: globalVariablesReconciler.stepTitle,
        nodeOrHost: null,
        reason: abbreviateList(texts, VARIABLES_SHOWN),
        statement,
      },
    ];
  },
  worldAfter: (world, { valuesByName }) =>
    updateClusterRows(world, rows => ({
      variables: { ...rows.variables, ...asShown(valuesByName) },
    })),
  founded: desired => (desired.variables === undefined ? {} : { variables: {} }),
  reviewed(world, base, head) {
    const removed = Object.entries(base.variables ?? {}).filter(
      ([name]) => head.variables?.[name] === undefined,
    );
    const old_values_by_variable = Object.fromEntries(
      removed.map(([name, value]) => [name, [value]]),
    );

    const variablesAtBase = variablesToRead(head, { old_values_by_variable }).flatMap(name => {
      const byDefault = sqlVariableDefault(name, base.version);
      const value = base.variables?.[name] ?? byDefault;
      return value === undefined
        ? []
        : [[name, { value, isDefault: value === byDefault }] as const];
    });

    if (removed.length === 0 && head.variables === undefined) return world;
    return updateClusterRows({ ...world, old_values_by_variable }, () => ({
      variables: Object.fromEntries(variablesAtBase),
    }));
  },
  proofKey: (_, rows) => JSON.stringify(rows.variables) ?? '',
};

const asShown = (values: SetVariablesStatement['valuesByName']): Record<string, GlobalVariable> =>
  Object.fromEntries(
    Object.entries(values).map(([name, value]) => [
      name,
      { value: value ?? '', isDefault: value === null },
    ]),
  );

/** The reconciler for each part of cluster.yaml that is applied with SQL. The key is the action of its plan steps. */
export const SQL_RECONCILERS_BY_ACTION = {
  password: rootPasswordReconciler,
  volume: storageVolumeReconciler,
  user: deployUserReconciler,
  set: liveSettingsReconciler,
  label: locationLabelReconciler,
  variables: globalVariablesReconciler,
  replicate: tableReplicasReconciler,
  grant: grantAccessReconciler,
  revoke: revokeAccessReconciler,
};

export type SqlStepAction = keyof typeof SQL_RECONCILERS_BY_ACTION;

/** Any SQL statement that one of the reconcilers sends. */
export type SqlReconcilerStatement = Parameters<
  (typeof SQL_RECONCILERS_BY_ACTION)[SqlStepAction]['worldAfter']
>[1];

export const sqlReconcilers = Object.entries(SQL_RECONCILERS_BY_ACTION) as readonly (readonly [
  SqlStepAction,
  SqlConfigReconciler<SqlReconcilerStatement>,
])[];

export const SQL_STEP_TITLES = Object.fromEntries(
  sqlReconcilers.map(([action, { stepTitle }]) => [action, stepTitle]),
) as Readonly<Record<SqlStepAction, string>>;

export const sqlStateOfNewCluster = (desired: ClusterJson): Partial<ClusterStatusRows> =>
  Object.assign({}, ...sqlReconcilers.map(([, reconciler]) => reconciler.founded?.(desired)));

export const withSqlStateOfBaseCommit = (
  world: World,
  base: ClusterJson,
  head: ClusterJson,
): World =>
  sqlReconcilers.reduce(
    (worldSoFar, [, reconciler]) => reconciler.reviewed?.(worldSoFar, base, head) ?? worldSoFar,
    world,
  );
