import { knownValue } from '#compiler/base/known-or-unknown.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { DeployError } from '#deploy/base/error.ts';
import { worldAfterHeartbeats } from '#deploy/planner/world/cluster-model.ts';
import { type Operation, operationOutcomes } from '#deploy/planner/world/operation.ts';
import type { World } from '#deploy/planner/world/world.ts';
import type { FleetOperations, ObservationScope } from '#deploy/run/converge-types.ts';

/** Machines that do what the planner's model says operations do. */
export class ModelFleet implements FleetOperations {
  world: World;
  readonly done: Operation[] = [];
  readonly lockedHosts: ReadonlySet<string>;
  /** Called before each operation; what it returns is done instead. */
  before: (operation: Operation, count: number) => 'do' | 'fail' | 'cut off' = () => 'do';
  /** Do the rows show that a node has started again? */
  showsStarts = true;
  #restarts = 0;
  /** `host kind` → its latest start; `now` sorts before all of them. */
  readonly #starts = new Map<string, string>();
  readonly #desired: ClusterJson;

  constructor(
    desired: ClusterJson,
    world: World,
    locked = desired.hosts.map(host => host.address),
  ) {
    this.#desired = desired;
    this.world = world;
    this.lockedHosts = new Set(locked);
  }

  observe: (before?: World, scope?: ObservationScope) => Promise<World> = async () => {
    this.world = this.#withStarts(worldAfterHeartbeats(this.#desired, this.world));
    return this.world;
  };

  run = async (operation: Operation): Promise<void> => {
    const what = this.before(operation, this.done.length);
    this.done.push(operation);
    const { worldIfDone, statesIfCutOff } = operationOutcomes(operation, this.#desired, this.world);
    if (what === 'do') {
      this.world =
        operation.kind === 'activate' ? this.#newerStart(operation, worldIfDone) : worldIfDone;
      return;
    }
    if (what === 'cut off') this.world = statesIfCutOff.at(-1) ?? this.world;
    throw new DeployError({
      code: 'E_CONNECTION_LOST',
      message: 'The connection was lost.',
      hint: 'Deploy again.',
    });
  };

  withLoads: FleetOperations['withLoads'] = async world => world;

  logs = async (): Promise<string> => 'first line\nlast line\n';

  /** A restart shows as a newer StartTime with a heartbeat after it, and nothing else. */
  #newerStart({ host, service }: Extract<Operation, { kind: 'activate' }>, world: World): World {
    if (this.showsStarts)
      this.#starts.set(
        `${host} ${service === 'starrocks-fe' ? 'fe' : 'be'}`,
        `now ${++this.#restarts}`,
      );
    return this.#withStarts(world);
  }

  #withStarts(world: World): World {
    if (!world.cluster.known) return world;
    const { value: rows } = world.cluster;
    return {
      ...world,
      cluster: knownValue({
        ...rows,
        frontends: rows.frontends.map(row => {
          const time = this.#starts.get(`${row.host} fe`);
          return time === undefined ? row : { ...row, start_time: time, last_heartbeat: time };
        }),
        backends: rows.backends.map(row => {
          const time = this.#starts.get(`${row.host} be`);
          return time === undefined ? row : { ...row, last_start_time: time, last_heartbeat: time };
        }),
      }),
    };
  }
}
