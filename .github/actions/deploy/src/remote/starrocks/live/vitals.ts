import {
  type KnownOrUnknown,
  knownValue,
  NOT_READ,
  unknownWithReason,
} from '#compiler/base/known-or-unknown.ts';
import { DOES_NOT_APPLY } from '#compiler/health/health-check.ts';
import { healthMetricNames } from '#compiler/health/health-checks.ts';
import {
  type BeNode,
  type ClusterView,
  readOnlyView,
} from '../../../planner/world/cluster-view.ts';
import { MOVING_TABLETS_METRIC } from '../../../planner/world/disks/capacity.ts';
import {
  declaredConfKeys,
  servesTls,
  shouldListConnections,
} from '../../../planner/world/health/vitals.ts';
import { isContainerRunning } from '../../../planner/world/nodes/node-state.ts';
import type { ConfTexts } from '../../../planner/world/settings/conf-sources.ts';
import type { NodeVitals, World } from '../../../planner/world/world.ts';
import { type MachineRoute, queryFeOrFailureReason } from '../cluster-state.ts';
import { readCertificateExpiry } from '../nodes/read-certificate.ts';
import { type BackendMetrics, readBeMetrics, readNodeMetrics } from '../nodes/read-metrics.ts';
import { readUserConnections } from '../nodes/user-connections.ts';
import { errorMessageWithoutPeriod } from '../session/sql-failure.ts';
import { readBeSettings } from '../settings/read-settings.ts';
import type { ClusterAccess } from './cluster-access.ts';

type VitalsOfNode = readonly [key: string, vitals: NodeVitals];

const DAY_MS = 86_400_000;

const FRONTEND_METRICS = [...healthMetricNames('fe'), MOVING_TABLETS_METRIC];

const valueOrReason = <T>(work: Promise<T>): Promise<KnownOrUnknown<T>> =>
  work.then(knownValue, error => unknownWithReason(errorMessageWithoutPeriod(error)));

/** Reads the facts for health checks that an ordinary observation lacks. */
export class LiveVitals {
  readonly #access: ClusterAccess;

  constructor(access: ClusterAccess) {
    this.#access = access;
  }

  /**
   * Asks each FE for its metrics, certificate and users, and one FE about all BEs, all at once. Skips nodes
   * that are known to be down or silent: they are reported anyway, and would only cost their time limit.
   */
  async read(world: World, files: ConfTexts): Promise<Pick<World, 'vitals_by_node'>> {
    const view = readOnlyView(this.#access.desired, world);
    const [frontends, backends] = await Promise.all([
      this.#readFrontends(view, files),
      this.#readBackends(view, files),
    ]);
    return { vitals_by_node: Object.fromEntries([...frontends, ...backends]) };
  }

  #readFrontends(view: ClusterView, files: ConfTexts): Promise<VitalsOfNode[]> {
    const { routes, options } = this.#access;
    const running = view.frontends.flatMap(node => {
      const isResponding = node.answersRequests === true && isContainerRunning(node);
      const route = isResponding ? routes.findRoute(node.host.address) : undefined;
      return route === undefined ? [] : { node, route };
    });

    const readings = running.map(async ({ node, route }): Promise<VitalsOfNode> => {
      const [metrics, certificate] = await Promise.all([
        valueOrReason(readNodeMetrics(route, FRONTEND_METRICS, options)),
        servesTls(node, files) ? valueOrReason(this.#certificateDaysLeft(route)) : undefined,
      ]);

      const name = node.row?.name;
      const user_connections =
        name !== undefined && shouldListConnections(view, node, metrics)
          ? await queryFeOrFailureReason(route, options, sql => readUserConnections(sql, name))
          : NOT_READ;
      return [
        node.key,
        { metrics, certificate_days_left: certificate ?? DOES_NOT_APPLY, user_connections },
      ];
    });
    return Promise.all(readings);
  }

  /** Reads metrics of all living BEs with one query. */
  async queryBackendMetrics(
    world: World,
    names: readonly string[],
  ): Promise<KnownOrUnknown<BackendMetrics>> {
    const route = this.#access.routeForBackendQuery(world);
    return route.known
      ? queryFeOrFailureReason(route.value, this.#access.options, sql => readBeMetrics(sql, names))
      : route;
  }

  async #certificateDaysLeft(fe: MachineRoute): Promise<number> {
    const expiry = await readCertificateExpiry(fe, this.#access.options);
    if (expiry === null) throw new Error('it offers no TLS, although its conf names a key store');
    return (expiry.getTime() - Date.now()) / DAY_MS;
  }

  async #readBackends(view: ClusterView, files: ConfTexts): Promise<VitalsOfNode[]> {
    const { backends, world } = view;
    const nodes = backends.filter(
      ({ row, answersRequests }) => row?.alive === true && answersRequests === true,
    );
    if (nodes.length === 0) return [];

    const keysOf = (node: BeNode) => declaredConfKeys(view, node, files);
    const declared = [...new Set(nodes.flatMap(keysOf))];
    const route = this.#access.routeForBackendQuery(world);
    const answer = route.known
      ? await queryFeOrFailureReason(route.value, this.#access.options, async sql => ({
          metrics: await readBeMetrics(sql, healthMetricNames('be')),
          listed: new Set(
            declared.length === 0
              ? []
              : (await readBeSettings(sql, declared)).map(([name]) => name),
          ),
        }))
      : route;

    return nodes.map((node): VitalsOfNode => {
      if (!answer.known) return [node.key, { metrics: answer }];

      const { metrics, listed } = answer.value;
      const samples = metrics.get(node.row?.id ?? '');
      if (samples === undefined)
        return [node.key, { metrics: unknownWithReason('be_metrics has no rows for it') }];

      const unknownKeys = keysOf(node).filter(key => !listed.has(key));
      return [
        node.key,
        { metrics: knownValue(samples), unknown_conf_keys: knownValue(unknownKeys) },
      ];
    });
  }
}
