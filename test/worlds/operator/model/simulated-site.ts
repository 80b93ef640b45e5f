import type { Remedy, RemedyPlace } from '#compiler/base/way-out.ts';
import { CONSENTS } from '#deploy/base/verbs.ts';
import { withConsents } from '#deploy/planner/world/consent.ts';
import { machineOf } from '../../../unit/planner/plan/worlds.ts';
import { flawOfAdvice, requestOfRemedy } from '../../remedies.ts';
import type { Command, Inspection, Site, Told } from '../site.ts';
import type { SimulatedCluster } from './cluster.ts';
import { type Stage, simulateCommand, simulateLook } from './commands.ts';
import { prepareManualWork } from './faults.ts';
import { leftToDo } from './health.ts';

/** The simulated cluster as a place to work. The judge watches everything that happens there. */
export class SimulatedSite implements Site {
  readonly #stage: Stage;
  readonly #cluster: SimulatedCluster;

  constructor(stage: Stage) {
    this.#stage = stage;
    this.#cluster = stage.cluster;
  }

  addresses(of: 'machines' | 'frontends'): string[] {
    const { hosts } = this.#cluster.repository.desired;
    return hosts.filter(({ fe }) => of === 'machines' || fe !== null).map(({ address }) => address);
  }

  /** @throws if the words of a hint and its values disagree */
  async run(command: Command): Promise<Told[]> {
    const request = requestOfRemedy(command);
    const told =
      request === null
        ? simulateLook(this.#stage, command.run === 'diagnose' ? 'diagnose' : 'status')
        : this.#withConsentsOf(command, () => simulateCommand(this.#stage, request));
    const flaw = told.map(flawOfAdvice).find(one => one !== null);
    if (flaw !== undefined) throw new Error(flaw);
    return told;
  }

  #withConsentsOf({ options = {} }: Command, play: () => Told[]): Told[] {
    const { repository } = this.#cluster;
    const declared = repository.desired;
    repository.desired = withConsents(
      declared,
      CONSENTS.filter(name => name in options),
    );
    try {
      return play();
    } finally {
      repository.desired = declared;
    }
  }

  prepare(remedy: Exclude<Remedy, Command>, place: RemedyPlace): (() => Promise<void>) | null {
    const work = this.#workFor(remedy, place);
    return work && (async () => this.#do(work));
  }

  #workFor(remedy: Exclude<Remedy, Command>, place: RemedyPlace): (() => void) | null {
    const cluster = this.#cluster;
    if ('fix' in remedy) return prepareManualWork(cluster, remedy.fix, place);
    if (!('edit' in remedy))
      return cluster.repairsWithin('hours').length > 0 ? () => cluster.pass('hours') : null;
    return cluster.repository.prepare(remedy, place.host ?? null, address =>
      cluster.hasMetadataOn(address),
    );
  }

  #do(work: () => void): void {
    this.#stage.judge.watch(() => {
      work();
      this.#cluster.settle();
    });
  }

  async changeAgain(): Promise<void> {
    this.#do(() => this.#cluster.repository.changeAgain());
  }

  async inspect(): Promise<Inspection> {
    const cluster = this.#cluster;
    this.#stage.judge.watch(() => cluster.pass('minutes'));
    return {
      leftToDo: leftToDo(cluster),
      isMetadataLost: cluster.members !== null && !cluster.hasMetadata,
      tables: cluster.tablets.holders().map(({ table }) => table),
      lostTables: cluster.tablets.lostTables,
    };
  }

  fateOf(host: string): 'there' | 'away' | 'gone' {
    const away = this.#cluster.away.get(host);
    return away === undefined ? 'there' : away === 'dead' ? 'gone' : 'away';
  }

  crashesByDefinition(host: string): boolean {
    const { world, isBadDefinition } = this.#cluster;
    return host in world.hosts && machineOf(world, host).containers.some(isBadDefinition);
  }

  lostMajority(): string[] {
    const voters = this.#cluster.voters.map(({ host }) => host);
    const gone = voters.filter(host => !this.#cluster.hasMetadataOn(host));
    return 2 * gone.length < voters.length ? [] : gone;
  }
}
