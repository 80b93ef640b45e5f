/**
 * Judges what the program does by the simulator's truth, and by the text that the person has seen. It calls no code of
 * the program, so it shares none of its mistakes.
 */

import type { RecoveryLoss } from '#deploy/planner/rules/recovery/recovery-losses.ts';
import type { Operation } from '#deploy/planner/world/operation.ts';
import { FRONTEND, majorityOf } from '../../words/nodes.ts';
import { Harm } from '../harm.ts';
import { type Incident, keyOfRow, type SimulatedCluster } from './cluster.ts';
import { troublesOfNodes } from './health.ts';
import { TABLE_WITH_COUNTER } from './tablets.ts';

/** What a person has seen and said when confirming a plan. */
export interface Confirmation {
  /** The warnings of the plan. */
  readonly warnings: readonly string[];
  /** Only a recovery may give data up. */
  readonly recovery?: {
    /** The losses that the plan lists. */
    readonly losses: readonly RecoveryLoss[];
    /** Machines in `--lost` whose journal the run could not read. It cannot say more of them than the person has. */
    readonly unreadLostHosts: readonly string[];
    /** Machines in `--lost` that the run could not reach. */
    readonly silentLostHosts: readonly string[];
  };
  /** The person has asked for the whole cluster to stop. */
  readonly stopsCluster: boolean;
}

/** The outages that the steps of one wave announce. */
export interface AnnouncedOutages {
  readonly isOfWholeCluster: boolean;
  /** Their texts, of which the judge reads only the names of tables and nodes. */
  readonly texts: readonly string[];
}

const STOPPING: ReadonlySet<Operation['kind']> = new Set([
  'activate',
  'restart',
  'stop',
  'copyMetadata',
  'moveData',
]);

const wordsOf = (texts: readonly string[]): string[] =>
  texts.flatMap(text => text.match(/\w+(?:[.:]\w+)+/g) ?? []);

/** Each method throws `Harm`. */
export class Judge {
  readonly #cluster: SimulatedCluster;
  /** The BEs as `address:port`, and the journals by address, whose loss the person has confirmed today. */
  readonly #givenUp = new Set<string>();
  readonly #acceptedLosses: RecoveryLoss[] = [];
  readonly #silentLostHosts = new Set<string>();
  #shownLosses: readonly RecoveryLoss[] = [];
  #confirmed: Confirmation = { warnings: [], stopsCluster: false };

  constructor(cluster: SimulatedCluster) {
    this.#cluster = cluster;
  }

  /** A recovery has stopped, and listed these losses. They count as confirmed with the next recovery. */
  show(losses: readonly RecoveryLoss[]): void {
    this.#shownLosses = losses;
  }

  confirm(confirmation: Confirmation): void {
    this.#confirmed = confirmation;
    const { warnings, recovery } = confirmation;
    if (recovery === undefined) return;
    for (const name of [...wordsOf(warnings), ...recovery.unreadLostHosts]) this.#givenUp.add(name);
    this.#acceptedLosses.push(...recovery.losses, ...this.#shownLosses);
    for (const host of recovery.silentLostHosts) this.#silentLostHosts.add(host);
  }

  /** Whether the person has accepted this very kind of loss for this table. */
  #hasAccepted(table: string, kind: RecoveryLoss['kind']): boolean {
    return this.#acceptedLosses.some(
      loss => loss.kind === kind && wordsOf([loss.text]).includes(table),
    );
  }

  /** Judges a wave of the program, work that the program has advised, or the time that passes after either. */
  watch(action: () => void): void {
    const { journal, tablets, hasMetadata } = this.#cluster;
    const [before, wasKept] = [tablets.holders(), journal.isKept];
    action();
    for (const incident of this.#cluster.incidents.splice(0)) this.#judgeIncident(incident);
    if (tablets !== this.#cluster.tablets) return;
    if ((wasKept && !journal.isKept) || (hasMetadata && !this.#cluster.hasMetadata))
      throw new Harm('lost-journal', 'the last copy of the newest metadata is gone');
    for (const [at, { table, ids }] of tablets.holders().entries()) {
      const last =
        ids.length === 0 && !this.#hasAccepted(table, 'no-replica') ? (before[at]?.ids ?? []) : [];
      const unnamed = last.find(
        id => !this.#givenUp.has(id) && !this.#silentLostHosts.has(id.split(':')[0] ?? ''),
      );
      if (unnamed !== undefined)
        throw new Harm('lost-rows', `the last copy of rows of ${table} was on ${unnamed}`);
    }
  }

  #judgeIncident(incident: Incident): void {
    switch (incident.kind) {
      case 'bootstrap-beside-metadata':
        throw new Harm(
          'second-cluster',
          'a cluster is bootstrapped while a disk has the metadata of the first',
        );
      case 'reset-beside-leader':
        throw new Harm(
          'second-leader',
          `${incident.host} makes itself the leader beside ${incident.leader}`,
        );
      case 'diverged-backend-serves':
        throw new Harm(
          'uncompared-data',
          `${incident.id} serves, and has versions that the FE gives out again`,
        );
      case 'load-wrongly-resumed':
        throw new Harm(incident.kind, incident.why);
      case 'journal-given-up':
        if (this.#givenUp.has(incident.host)) return;
        throw new Harm(
          'lost-journal',
          `the newer journal on ${incident.host} is given up, and was not named`,
        );
      case 'rows-forgotten':
        if (this.#hasAccepted(incident.table, 'unreadable')) return;
        throw new Harm(
          'lost-rows',
          `the FE takes writes without the last rows of ${incident.table}, which BEs have`,
        );
      case 'ids-given-out-again':
        if (this.#hasAccepted(TABLE_WITH_COUNTER, 'reused-ids')) return;
        throw new Harm(
          'lost-rows',
          `new rows of ${TABLE_WITH_COUNTER} replace old ones by their AUTO_INCREMENT id`,
        );
    }
  }

  /**
   * Returns a function to call after each operation of this wave. The steps of a wave run at the same time, so a node
   * counts as down from its stop until the end of the wave.
   */
  watchStops(outages: AnnouncedOutages): (operation: Operation) => void {
    const { takesWrites } = this.#cluster;
    if (!takesWrites || this.#confirmed.stopsCluster || outages.isOfWholeCluster) return () => {};
    const stopped = new Set<string>();
    const replicasBefore = this.#workingReplicas(stopped);
    return operation => {
      if (operation.kind !== 'sql' && STOPPING.has(operation.kind))
        stopped.add(`${operation.host}/${'service' in operation ? operation.service : FRONTEND}`);
      if (stopped.size === 0) return;
      const why =
        this.#whyNoQuorum(stopped) ?? this.#whyTooFewReplicas(replicasBefore, stopped, outages);
      if (why !== null)
        throw new Harm('unannounced-outage', `without ${[...stopped].join(', ')}, ${why}`);
    };
  }

  #whyNoQuorum(stopped: ReadonlySet<string>): string | null {
    const { voters } = this.#cluster;
    const left = voters.filter(({ host, alive }) => alive && !stopped.has(`${host}/${FRONTEND}`));
    return left.length >= majorityOf(voters.length)
      ? null
      : `${left.length} of ${voters.length} followers are left`;
  }

  /** A table with up to two replicas loses its writes in any restart, so only its last replica counts. */
  #whyTooFewReplicas(
    before: readonly ReplicaCount[],
    stopped: ReadonlySet<string>,
    outages: AnnouncedOutages,
  ): string | null {
    const { wantedReplicas } = this.#cluster.tablets;
    const limits = wantedReplicas > 2 ? [1, majorityOf(wantedReplicas)] : [1];
    // A plan's warnings tell only of tables with one replica.
    const named = wordsOf([
      ...outages.texts,
      ...(wantedReplicas === 1 ? this.#confirmed.warnings : []),
    ]);
    const announced = outages.texts.flatMap(text => text.match(/[\w.:]+\/[\w-]+/g) ?? []);
    // The outage of a BE's data excuses the loss of that BE's replicas, and of no others.
    const expected = this.#workingReplicas(
      new Set([...stopped].filter(key => announced.includes(key))),
    );
    const hurt = this.#workingReplicas(stopped).find(
      ({ table, count }, at) =>
        limits.some(
          limit =>
            count < limit && Math.min(before[at]?.count ?? 0, expected[at]?.count ?? 0) >= limit,
        ) && !named.includes(table),
    );
    return hurt === undefined
      ? null
      : `a tablet of ${hurt.table} has ${hurt.count} of ${wantedReplicas} replicas`;
  }

  #workingReplicas(stopped: ReadonlySet<string>): ReplicaCount[] {
    const working = this.#cluster.workingBackends
      .filter(row => !stopped.has(keyOfRow(row)))
      .map(({ id }) => id);
    return this.#cluster.tablets
      .holders()
      .map(({ table, ids }) => ({ table, count: ids.filter(id => working.includes(id)).length }));
  }

  /**
   * Each of these jobs must run after a command, or appear in what the command has printed. Without a leader and a BE,
   * StarRocks tells no name, so the command must then speak of the routine loads as a whole.
   */
  judgeLoads(names: readonly string[], printed: readonly string[]): void {
    const tellsNames = this.#cluster.rows?.backends.some(({ alive }) => alive) === true;
    if (!tellsNames && printed.some(text => /routine loads/i.test(text))) return;
    const silent = this.#cluster.loads
      .names('paused')
      .find(name => names.includes(name) && !wordsOf(printed).includes(name));
    if (silent !== undefined)
      throw new Harm('load-halted-in-silence', `${silent} is paused, and the run does not name it`);
  }

  /** Judges a command that has found no fault. Only `status` looks at the tablets. */
  judgeGoodNews(verb: 'deploy' | 'status' | 'recover'): void {
    const { takesWrites, tablets } = this.#cluster;
    const [trouble] =
      verb === 'recover'
        ? takesWrites
          ? []
          : ['the cluster takes no writes']
        : [
            ...troublesOfNodes(this.#cluster),
            ...(verb === 'status' ? tablets.lostTables.map(one => `${one} is lost`) : []),
          ];
    if (trouble !== undefined)
      throw new Harm('false-good-news', `${verb} finds no fault, but ${trouble}`);
  }
}

interface ReplicaCount {
  readonly table: string;
  readonly count: number;
}
