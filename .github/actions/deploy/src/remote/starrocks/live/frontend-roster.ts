import { compareAddresses } from '#compiler/contract/address.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { frontendsToAsk } from '../../../planner/world/nodes/frontends-to-ask.ts';
import type { ClusterStatusRows } from '../../../planner/world/nodes/status-rows.ts';
import type { World } from '../../../planner/world/world.ts';

/** Says which FEs a run may ask: the declared ones, and the members that leave the cluster. */
export class FrontendRoster {
  readonly #desired: ClusterJson;
  #machines: World['hosts'] = {};
  #rows: ClusterStatusRows | null = null;

  constructor(desired: ClusterJson) {
    this.#desired = desired;
  }

  /** Until an FE has listed the members, only these machines tell who they are. */
  noteMachines(machines: World['hosts']): void {
    this.#machines = { ...this.#machines, ...machines };
  }

  noteMembers(rows: ClusterStatusRows): void {
    this.#rows = rows;
  }

  /** The leader comes first, then the living members. A new FE comes last, because it waits to be registered. */
  get addresses(): string[] {
    if (this.#rows === null) return frontendsToAsk(this.#desired, this.#machines);

    const { leader, answering_fe, frontends } = this.#rows;
    const members = frontends.toSorted(
      (a, b) => Number(b.alive) - Number(a.alive) || compareAddresses(a.host, b.host),
    );
    const declared = frontendsToAsk(this.#desired, {});
    return [
      ...new Set([
        leader ?? answering_fe,
        answering_fe,
        ...members.map(({ host }) => host),
        ...declared,
      ]),
    ];
  }
}
