import {
  type KnownOrUnknown,
  knownValue,
  unknownWithCause,
  unknownWithReason,
} from '#compiler/base/known-or-unknown.ts';
import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { type ClusterView, readOnlyView } from '../../../planner/world/cluster-view.ts';
import { hasUpgradeOverrides } from '../../../planner/world/disks/node-data.ts';
import { BACKEND_QUERY_FAILED } from '../../../planner/world/health/unread-backends.ts';
import {
  isProxyOrMonitoringService,
  nodeServicesOf,
} from '../../../planner/world/nodes/placement.ts';
import type { RunningSettings } from '../../../planner/world/settings/setting-drift.ts';
import type { World } from '../../../planner/world/world.ts';
import { queryFeOrFailureReason, queryFeOrNull } from '../cluster-state.ts';
import {
  readBeSettings,
  readFeSettings,
  readMutableBeSettings,
  readReleaseChangeSettings,
} from '../settings/read-settings.ts';
import type { ClusterAccess } from './cluster-access.ts';

type SettingsOfNode = readonly [key: string, settings: RunningSettings[string]];

export const NO_UPGRADE_OVERRIDES = { upgrade_overrides_by_fe: {}, leader_writes_images_by_fe: {} };

/** Reads the settings with which the nodes run. */
export class LiveSettings {
  readonly #access: ClusterAccess;

  constructor(access: ClusterAccess) {
    this.#access = access;
  }

  /**
   * Reads from each FE that answers the settings that an upgrade changes temporarily, such as tablet balancing. Reads
   * nothing unless a node runs another image than the declared one, or a version change is unfinished.
   */
  async switches(
    machines: World['hosts'],
  ): Promise<Pick<World, 'upgrade_overrides_by_fe' | 'leader_writes_images_by_fe'>> {
    const isChanging = this.#access.desired.hosts.some(host => isChangingVersion(host, machines));
    if (!isChanging) return NO_UPGRADE_OVERRIDES;

    const routes = this.#access
      .frontends()
      .filter(({ address }) => this.#access.mayAnswer(machines, address, 'starrocks-fe'));
    const answers = await Promise.all(
      routes.map(route =>
        queryFeOrNull(route, this.#access.options, async sql => ({
          address: route.address,
          ...(await readReleaseChangeSettings(sql)),
        })),
      ),
    );

    const readings = answers.filter(answer => answer !== null);
    return {
      upgrade_overrides_by_fe: Object.fromEntries(
        readings.map(({ address, overrides }) => [address, overrides]),
      ),
      leader_writes_images_by_fe: Object.fromEntries(
        readings.flatMap(({ address, leaderWritesImages }) =>
          leaderWritesImages === null ? [] : [[address, leaderWritesImages]],
        ),
      ),
    };
  }

  /**
   * Reads the settings of the nodes that answer, with one query for each FE and one for all BEs.
   * @param beSettingNames names of BE settings that count even if they have their defaults
   */
  async runningSettings(world: World, beSettingNames: readonly string[]): Promise<RunningSettings> {
    const view = readOnlyView(this.#access.desired, world);
    const [frontends, backends] = await Promise.all([
      this.#readFrontendSettings(view),
      this.#readBackendSettings(view, beSettingNames),
    ]);
    return Object.fromEntries([...frontends, ...backends]);
  }

  #readFrontendSettings(view: ClusterView): Promise<SettingsOfNode[]> {
    const { routes, options } = this.#access;
    const readings = view.frontends.flatMap(({ key, host, answersRequests }) => {
      const route = answersRequests === true ? routes.findRoute(host.address) : undefined;
      if (route === undefined) return [];
      return queryFeOrFailureReason(route, options, readFeSettings).then(
        settings => [key, settings] as const,
      );
    });
    return Promise.all(readings);
  }

  async #readBackendSettings(
    { backends, world }: ClusterView,
    names: readonly string[],
  ): Promise<SettingsOfNode[]> {
    const nodes = backends.filter(
      ({ row, answersRequests }) => row?.alive === true && answersRequests === true,
    );
    if (nodes.length === 0) return [];

    const route = this.#access.routeForBackendQuery(world);
    const settingsById = route.known
      ? await queryFeOrFailureReason(route.value, this.#access.options, sql =>
          readMutableBeSettings(sql, names),
        )
      : route;

    return nodes.map(({ key, row }): SettingsOfNode => {
      if (!route.known) return [key, route];
      if (!settingsById.known)
        return [key, unknownWithCause(BACKEND_QUERY_FAILED, settingsById.reason)];

      const settings = settingsById.value.get(row?.id ?? '');
      return [
        key,
        settings === undefined
          ? unknownWithReason('be_configs has no rows for them')
          : knownValue(settings),
      ];
    });
  }

  /** Reads these settings of the BEs that run. */
  async beSettings(
    world: World,
    names: readonly string[],
  ): Promise<KnownOrUnknown<Awaited<ReturnType<typeof readBeSettings>>>> {
    const route = this.#access.routeForBackendQuery(world);
    if (!route.known) return route;
    return queryFeOrFailureReason(route.value, this.#access.options, sql =>
      readBeSettings(sql, names),
    );
  }
}

/** Whether a node of this machine runs another image than the declared one, or its FE has an upgrade's overrides. */
function isChangingVersion(host: CompiledHost, machines: World['hosts']): boolean {
  const machine = machines[host.address];
  if (machine?.known !== true) return false;

  const { containers, fe } = machine.value;
  const declaredImages = new Map<string, string>(
    nodeServicesOf(host).map(service => [service.name, service.image]),
  );
  const runsOtherImage = containers.some(
    ({ service, image }) =>
      !isProxyOrMonitoringService(service) && declaredImages.get(service) !== image,
  );
  return hasUpgradeOverrides(fe.state) || runsOtherImage;
}
