/** Plays one commit of a life: its mishap, its review, its deploy, and the ways out that the deploy prints. */

import type { WritingClient } from '../e2e/writing-client.ts';
import { must } from '../lab/hardship.ts';
import type { Command } from '../worlds/operator/site.ts';
import { blindSpotsOf } from './blind-spots.ts';
import type { ClusterFile } from './cluster-file.ts';
import { wordsOf } from './lab-site.ts';
import { impossibleKeysOf, isClone, type Transition } from './life.ts';
import type { LifeMachines } from './life-machines.ts';
import type { Interruption, LifeRepository, RunAnswer } from './life-repository.ts';
import type { CommitResult } from './life-results.ts';
import { breakConnection, emptyDisks, playMishap } from './mishaps.ts';
import { type Answer, type Effect, judgeCommit, type Seen } from './ordinary-judge.ts';
import { hasPassword, paperYaml } from './ordinary-yaml.ts';
import { type Deed, possibleWays, withDeeds } from './printed-ways.ts';

export const DEPLOY_WORDS = wordsOf({ run: 'deploy' });
const PLAN_WORDS = ['plan', '--json'];
const MOST_DEPLOYS = 8;

/** The manual says to deploy again after these. */
const CODES_OF_A_BROKEN_CONNECTION = ['E_CONNECTION_LOST', 'E_LOCK_LOST'];

export interface LivingCluster {
  readonly machines: LifeMachines;
  readonly repository: LifeRepository;
  readonly client: WritingClient;
  readonly first: ClusterFile;
  readonly clusterId: string;
  /** A machine that no commit of the life names. */
  readonly spare: number;
}

export class PlayedCommit {
  readonly #cluster: LivingCluster;
  readonly #transition: Transition;
  readonly #effects: Effect[] = [];
  readonly #codes = new Set<string>();
  /** The nodes with a step in any review since the last whole deploy. */
  #named: readonly string[] | null = null;
  #connection: 'whole' | 'just broken' | 'broken earlier' = 'whole';

  constructor(cluster: LivingCluster, transition: Transition) {
    this.#cluster = cluster;
    this.#transition = transition;
  }

  async play(): Promise<Pick<CommitResult, 'end' | 'why' | 'codes'>> {
    const { machines, repository, client, first, clusterId } = this.#cluster;
    const { was, now, commit } = this.#transition;
    await playMishap(this.#transition, machines);
    const review = await this.#commit(now, 'the change');
    const deploy = await this.#deploy();
    const isImpossible = impossibleKeysOf(this.#transition).length > 0;
    const deadEnd = await (isImpossible ? this.#revert(deploy) : this.#followWaysOut(deploy));
    const breaches = judgeCommit({
      ...{ review, deploy, isImpossible, deadEnd, clusterId },
      blindSpots: blindSpotsOf(this.#transition, first, machines.addresses),
      allCodes: [...this.#codes],
      effects: this.#effects,
      plan: await repository.run(PLAN_WORDS),
      found: await this.#lastSeen(),
      declared: machines.shapeOf(isImpossible ? was : now),
      wrongRows: Object.values(await client.wrongRows()).flat(),
    });
    const goodEnd = isImpossible
      ? 'impossible'
      : this.#effects.length === 1
        ? 'deployed'
        : 'way out';
    const remarks = breaches.map(({ kind, why }) => `${kind}: ${why}`);
    if (commit.mishap?.kind === 'broken connection' && this.#connection === 'whole')
      remarks.push('no connection broke');
    return { end: breaches[0]?.kind ?? goodEnd, why: remarks.join('; '), codes: [...this.#codes] };
  }

  /**
   * After a commit that has failed, does by hand what the harness knows, so that the later commits can still be judged.
   * Returns whether the cluster is as they expect.
   */
  async rescue(): Promise<boolean> {
    const { machines, repository } = this.#cluster;
    const { was, now, commit } = this.#transition;
    const file = impossibleKeysOf(this.#transition).length > 0 ? was : now;
    const { features, members } = await this.#lastSeen();
    const last = now.hosts.length - 1;
    if (features.includes('password') && !hasPassword(file))
      await machines.sql("SET PASSWORD = PASSWORD('')");
    if (isClone(commit.mishap) && !members.includes(`${machines.addresses[last]} backend`))
      await emptyDisks(machines.lab.host(last));
    await repository.commit({ ...file, allow_outage: true }, 'the rescue');
    await repository.markDeployed();
    return (await repository.run(DEPLOY_WORDS)).exitCode === 0;
  }

  /** Returns why the revert of an impossible change has failed; null if it has not. */
  async #revert(refused: RunAnswer): Promise<string | null> {
    this.#cluster.repository.revertToDeployed();
    if (refused.nodes.length === 0) return null;
    return this.#followWaysOut(await this.#deploy(), this.#transition.was);
  }

  /** Takes the first untried way out of each refusal, until `goal` is deployed. Returns why not, or else null. */
  async #followWaysOut(first: RunAnswer, goal = this.#transition.now): Promise<string | null> {
    const { machines, repository, spare } = this.#cluster;
    const lab = { addresses: machines.addresses, releases: repository.stage.releases, spare };
    const taken = new Set<string>();
    let [answer, file, deployed] = [first, goal, this.#transition.was];
    for (let deploys = 1; deploys <= MOST_DEPLOYS; deploys += 1) {
      // `allow_outage` describes no node, so it may stay until the next commit.
      let next = { ...goal, allow_outage: file.allow_outage };
      if (answer.exitCode === 0) {
        await repository.markDeployed();
        if (paperYaml(file) === paperYaml(next)) return null;
        [deployed, this.#named] = [file, null];
      } else {
        const ways = answer.objections.flatMap(
          one =>
            possibleWays(one, { ...lab, file, deployed }).find(({ name }) => !taken.has(name)) ??
            [],
        );
        if (ways.length === 0) break;
        repository.note(ways.map(({ name }) => `> ${name}`).join('\n'));
        const deeds = ways.flatMap(way => way.deeds);
        const refused = await this.#carryOut(deeds);
        // An advised command may need a way out of its own first.
        if (refused !== null) {
          answer = refused;
          continue;
        }
        for (const { name } of ways) taken.add(name);
        next = withDeeds(file, deeds);
      }
      if (next !== file) await this.#commit(next, 'on the way out');
      [file, answer] = [next, await this.#deploy()];
    }
    const hints = answer.objections.map(({ code, hint }) => `${code} ${hint}`);
    return (
      [...new Set(hints)].join(' ') ||
      `the deploy ${answer.exitCode === null ? 'hangs' : 'gives no advice'}`
    );
  }

  /** Does all but the edits. Returns the answer of a command that is refused; otherwise null. */
  async #carryOut(deeds: readonly Deed[]): Promise<RunAnswer | null> {
    const { machines } = this.#cluster;
    // Several refusals may print the same command.
    for (const deed of new Map(deeds.map(one => [JSON.stringify(one), one])).values()) {
      if ('sql' in deed) await machines.sql(deed.sql);
      if ('shell' in deed)
        await must(machines.lab.host(machines.addresses.indexOf(deed.host)), deed.shell);
      const answer = 'command' in deed ? await this.#runAdvised(deed.command) : null;
      if (answer !== null && answer.objections.length > 0) return answer;
    }
    return null;
  }

  async #runAdvised(command: Command): Promise<RunAnswer> {
    const { host, service } = command;
    const asked = Object.keys((await this.#lastSeen()).starts).filter(node => {
      const [address = '', name] = node.split(' ');
      return host?.split(',').includes(address) && (service ?? name) === name;
    });
    return this.#watch(wordsOf(command), asked);
  }

  async #commit(file: ClusterFile, message: string): Promise<Answer | null> {
    await this.#cluster.repository.commit(file, message);
    const review = await this.#cluster.repository.review();
    this.#named = review && [...(this.#named ?? []), ...review.nodes];
    return review;
  }

  /** Deploys, and once more if the broken connection has ended the run. */
  async #deploy(): Promise<RunAnswer> {
    const answer = await this.#watch(DEPLOY_WORDS, this.#named, await this.#interruption());
    for (const { code } of answer.objections) this.#codes.add(code);
    if (this.#connection !== 'just broken') return answer;
    this.#connection = 'broken earlier';
    return answer.objections.some(({ code }) => CODES_OF_A_BROKEN_CONNECTION.includes(code))
      ? this.#deploy()
      : answer;
  }

  async #interruption(): Promise<Interruption | undefined> {
    const { machines, repository } = this.#cluster;
    const { mishap } = this.#transition.commit;
    if (mishap?.kind !== 'broken connection' || this.#connection !== 'whole') return undefined;
    const { titles } = await repository.run(PLAN_WORDS);
    const title = titles[mishap.step % titles.length];
    const work = async (): Promise<void> => {
      if (!(await breakConnection(machines.lab.host(mishap.machine)))) return;
      this.#connection = 'just broken';
      repository.note(
        `! the connection to ${machines.addresses[mishap.machine]} breaks at: ${title}`,
      );
    };
    return title === undefined ? undefined : { title, work };
  }

  async #watch(
    words: readonly string[],
    named: Effect['named'],
    interruption?: Interruption,
  ): Promise<RunAnswer> {
    const before = await this.#lastSeen();
    const answer = await this.#cluster.repository.run(words, interruption);
    this.#effects.push({ before, after: await this.#cluster.machines.look(), named });
    return answer;
  }

  async #lastSeen(): Promise<Seen> {
    return this.#effects.at(-1)?.after ?? this.#cluster.machines.look();
  }
}
