import { type KnownOrUnknown, knownValue, unknownWithReason } from '#compiler/contract/known-or-unknown.ts';
import { readOnlyView } from '../../../planner/world/cluster-view.ts';
import { hasUpgradeOverrides } from '../../../planner/world/disks/node-data.ts';
import { isProxyOrMonitoringService, nodeServicesOf } from '../../../planner/world/nodes/placement.ts';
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
    const changing = this.#access.desired.hosts.some(host => {
      const answer = machines[host.address];
      if (answer?.known !== true) return false;
      const { containers, fe } = answer.value;
      const images = new Map<string, string>(nodeServicesOf(host).map(service => [service.name, service.image]));
      const isOther = containers.some(
        ({ service, image }) => !isProxyOrMonitoringService(service) && images.get(service) !== image,
      );
      return hasUpgradeOverrides(fe.state) || isOther;
    });
    if (!changing) return NO_UPGRADE_OVERRIDES;

    const asks = this.#access
      .frontends()
      .filter(({ address }) => this.#access.mayAnswer(machines, address, 'starrocks-fe'));
    const answers = await Promise.all(
      asks.map(ask =>
        queryFeOrNull(ask, this.#access.options, async sql => ({
          address: ask.address,
          ...(await readReleaseChangeSettings(sql)),
        })),
      ),
    );

    const found = answers.filter(answer => answer !== null);
    return {
      upgrade_overrides_by_fe: Object.fromEntries(found.map(({ address, overrides }) => [address, overrides])),
      leader_writes_images_by_fe: Object.fromEntries(
        found.flatMap(({ address, leaderWritesImages }) =>
          leaderWritesImages === null ? [] : [[address, leaderWritesImages]],
        ),
      ),
    };
  }

  /**
   * Reads the settings of the nodes that answer, with one query for each FE and one for all BEs.
   * @param ofBes names of settings that count even if they have their defaults
   */
  async runningSettings(world: World, ofBes: readonly string[]): Promise<RunningSettings> {
    const v = readOnlyView(this.#access.desired, world);
    const frontends = v.frontends.flatMap(({ key, host, answersRequests }) => {
      const ask = answersRequests === true ? this.#access.routes.ask(host.address) : undefined;
      return ask === undefined
        ? []
        : queryFeOrFailureReason(ask, this.#access.options, readFeSettings).then(all => [key, all] as const);
    });
    const backends = async () => {
      const nodes = v.backends.filter(({ row, answersRequests }) => row?.alive === true && answersRequests === true);
      if (nodes.length === 0) return [];
      const way = this.#access.wayToBackends(world);
      const byId = way.known
        ? await queryFeOrFailureReason(way.value, this.#access.options, sql => readMutableBeSettings(sql, ofBes))
        : way;
      return nodes.map(({ key, row }) => {
        if (!byId.known) return [key, byId] as const;
        const own = byId.value.get(row?.id ?? '');
        return [
          key,
          own === undefined ? unknownWithReason('be_configs has no rows for them') : knownValue(own),
        ] as const;
      });
    };
    return Object.fromEntries((await Promise.all([Promise.all(frontends), backends()])).flat());
  }

  /** Reads these settings of the BEs that run. */
  async beSettings(
    world: World,
    names: readonly string[],
  ): Promise<KnownOrUnknown<Awaited<ReturnType<typeof readBeSettings>>>> {
    const way = this.#access.wayToBackends(world);
    return way.known ? queryFeOrFailureReason(way.value, this.#access.options, sql => readBeSettings(sql, names)) : way;
  }
}
