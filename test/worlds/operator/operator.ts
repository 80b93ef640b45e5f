import type { Remedy, RemedyPlace, WayOut } from '#compiler/base/way-out.ts';
import { requestOfRemedy } from '../remedies.ts';
import type { Mistake } from './bad-days.ts';
import { Slip } from './mistakes.ts';
import { type Command, type Inspection, isCommand, isLook, type Site, type Told } from './site.ts';

/** After the deploy that meets the trouble. Commands that are refused, or only look, count too. */
const MOST_COMMANDS = 6;
const COMMANDS_FOR_A_MISTAKE = 3;

const isRestore = (remedy: Remedy): boolean => isCommand(remedy) && remedy.run === 'restore';
const isRecovery = (remedy: Remedy): boolean => isCommand(remedy) && remedy.run === 'recover';
const isGeneral = (remedies: WayOut): boolean =>
  remedies.some(one => 'edit' in one && one.edit === 'revert-to-deployed');

/** `loss`: the faults have destroyed data, and the program has named exactly that. */
type End =
  { readonly kind: 'healthy' | 'loss' } | { readonly kind: 'dead-end'; readonly why: string };

export type Ending = End & {
  readonly commands: number;
  readonly tookGeneralWayOut: boolean;
  readonly madeMistake: boolean;
};

/**
 * A person who deploys, and then does only what the program says: for each trouble the first way out that is possible. If
 * the program says nothing of use, the person asks `status`, and at last takes the general way out. The person knows no
 * code of a refusal, and may make one mistake.
 */
export class Operator {
  readonly #site: Site;
  readonly #log: string[];
  readonly #slip: Slip;
  /** The commands that have run since anything changed. Nobody types them again. */
  readonly #tried = new Set<string>();
  #commands = 0;
  #generalWayOut: WayOut | undefined;
  #givesUpSilentMachines = false;

  /** @param log gets what is typed, done and printed. The site adds a line for each wave that a command runs. */
  constructor(site: Site, log: string[], mistake?: Mistake) {
    this.#site = site;
    this.#log = log;
    this.#slip = new Slip(site, log, mistake);
  }

  async work(): Promise<Ending> {
    const first = await this.#repair();
    const general = first.kind === 'dead-end' ? this.#generalWayOut : undefined;
    const end = general === undefined ? first : await this.#revertRepairAndChangeAgain(general);
    return {
      ...end,
      commands: this.#commands - 1,
      tookGeneralWayOut: general !== undefined,
      madeMistake: this.#slip.wasMade,
    };
  }

  async #revertRepairAndChangeAgain(remedies: WayOut): Promise<End> {
    await this.#doByHand([{ remedies, place: {} }]);
    const repaired = await this.#repair();
    if (repaired.kind !== 'healthy') return repaired;
    this.#log.push('> change again');
    await this.#site.changeAgain();
    return this.#repair();
  }

  /** Deploys, and follows the advice until the cluster is as declared. */
  async #repair(): Promise<End> {
    this.#tried.clear();
    let queue: Command[] = [{ run: 'deploy' }];
    let isLossNamed = false;
    for (let commands = 0; ; commands += 1) {
      const [wanted = { run: 'deploy' }, ...later] = queue;
      const [next = wanted, ...again] = this.#slip.commandsFor(wanted);
      const told = await this.#run(next);
      const found = await this.#site.inspect();
      isLossNamed ||= told.some(one => namesTheLoss(one, found));
      // A recovery that asks about the loss is played to its end.
      if (isLossNamed && !told.some(({ ways_out }) => ways_out.some(isAcceptedLoss)))
        return { kind: 'loss' };
      if (found.leftToDo === undefined && again.length === 0) return { kind: 'healthy' };
      if (commands >= MOST_COMMANDS + (this.#slip.wasMade ? COMMANDS_FOR_A_MISTAKE : 0))
        return { kind: 'dead-end', why: `too many commands: ${found.leftToDo}` };
      const wasStep = next.run !== 'deploy' && !isLook(next) && told.length === 0;
      const advised =
        wasStep || again.length > 0 ? [...again, ...later] : await this.#follow(told, next);
      if (advised === null)
        return { kind: 'dead-end', why: `no advice is left: ${found.leftToDo}` };
      queue = advised;
    }
  }

  async #run(command: Command): Promise<readonly Told[]> {
    this.#log.push(`$ ${JSON.stringify(command)}`);
    this.#commands += 1;
    const lines = this.#log.length;
    const told = await this.#site.run(command);
    if (this.#log.length > lines) this.#tried.clear();
    // A run that fails may print the diagnoses too.
    if (told.some(({ code }) => code.startsWith('D_')))
      this.#tried.add(JSON.stringify({ run: 'diagnose' }));
    this.#tried.add(JSON.stringify(command));
    this.#generalWayOut ??= told.flatMap(({ ways_out }) => ways_out).find(isGeneral);
    this.#log.push(
      ...told.map(
        ({ code, place, message }) => `  ${code} ${Object.values(place).join('/')}: ${message}`,
      ),
    );
    return told;
  }

  /** Does the work by hand, and returns the commands to type; null if all advice has been tried. */
  async #follow(told: readonly Told[], last: Command): Promise<Command[] | null> {
    this.#givesUpSilentMachines = this.#slip.givesUpSilentMachines();
    const again: Command = isLook(last) ? { run: 'deploy' } : last;
    const commandsOf = (remedies: WayOut) =>
      remedies
        .filter(isCommand)
        .flatMap(one => (isRestore(one) ? [] : one.run === 'again' ? again : one));
    const chosen = told.flatMap(one => {
      const remedies = one.ways_out
        .flatMap(each => (isGeneral(each) ? [] : this.#filledIn(each.map(withLogsRead))))
        .find(each => this.#isPossible(each, one.place));
      return remedies === undefined ? [] : { ...one, remedies, isWork: !remedies.every(isCommand) };
    });
    const hasWorked = await this.#doByHand(chosen);
    // Work at one machine does not outdate a command for another.
    const isElsewhere = ([first]: WayOut) =>
      first?.host !== undefined &&
      chosen.every(one => !one.isWork || (one.place.host ?? first.host) !== first.host);
    const advised = chosen
      .filter(one => !hasWorked || one.isWork || one.isRefusal || isElsewhere(one.remedies))
      .map(({ remedies, isRefusal }) =>
        isRefusal && !remedies.some(isCommand) ? [again] : commandsOf(remedies),
      );
    // A deploy ends every way, and says itself what is left. It also starts all nodes.
    const isRepair = (one: Command) => one.run !== 'deploy' && !isLook(one);
    const repairs = advised
      .filter(([first]) => first && isRepair(first))
      .flatMap(all => all.filter(isRepair));
    // The rest may be outdated after the first verb.
    const verb = (repairs.find(one => one.run !== 'start') ?? repairs[0])?.run;
    const needed = Map.groupBy(
      repairs.filter(one => one.run === verb),
      one => `${one.host} ${one.service}`,
    );
    if (verb !== undefined) return [...needed.values()].map(([first]) => first);
    const rest: Command[] = hasWorked
      ? [{ run: 'deploy' }]
      : [...advised.flat(), { run: 'status' }, { run: 'deploy' }];
    const next = rest.find(one => !this.#tried.has(JSON.stringify(one)));
    if (next !== undefined) return [next];
    return this.#givesUpSilentMachines ? this.#follow(told, last) : null;
  }

  /** Does all of these ways that is no command. Returns whether there was anything to do. */
  async #doByHand(
    ways: readonly { readonly remedies: WayOut; readonly place: RemedyPlace }[],
  ): Promise<boolean> {
    const done = new Set<string>();
    for (const { remedies, place } of ways) {
      for (const remedy of remedies) {
        if (isCommand(remedy)) continue;
        // Several troubles may ask for one edit.
        const name = JSON.stringify(
          'edit' in remedy ? { host: place.host, ...remedy } : { ...place, ...remedy },
        );
        const work = done.has(name) ? null : this.#prepare(remedy, place);
        if (work === null) continue;
        done.add(name);
        const meant = placeOf(remedy, place);
        const taken = this.#slip.placeFor(remedy, meant);
        this.#log.push(`> ${name}${taken === meant ? '' : `, but at ${taken.host}`}`);
        await (taken === meant ? work : this.#site.prepare(remedy, taken))?.();
        this.#tried.clear();
      }
    }
    return done.size > 0;
  }

  /** Puts the followers that are gone in the place of ADDRESS. Returns no way if the others are a majority. */
  #filledIn(remedies: WayOut): WayOut[] {
    if (!remedies.some(one => isCommand(one) && one.options?.['lost'] === 'ADDRESS'))
      return [remedies];
    const gone = this.#site.lostMajority();
    return gone.length === 0 ? [] : [[{ run: 'recover', options: { lost: gone.join() } }]];
  }

  #isPossible(remedies: WayOut, place: RemedyPlace): boolean {
    const isUseful = (one: Command) =>
      one.run === 'again' ||
      isLook(one) ||
      (isRestore(one) ? isAcceptedLoss(remedies) : requestOfRemedy(one) !== null);
    if (
      remedies.every(
        one => isCommand(one) && (one.run === 'again' || this.#tried.has(JSON.stringify(one))),
      )
    )
      return false;
    // Somebody who has reverted the cause already goes on with the manual work that follows.
    const isBegun = (one: Remedy) =>
      'edit' in one &&
      one.edit === 'revert-commit' &&
      this.#site.crashesByDefinition(one.host ?? '') &&
      remedies.some(other => 'fix' in other);
    return remedies.every(one =>
      isCommand(one) ? isUseful(one) : isBegun(one) || this.#prepare(one, place) !== null,
    );
  }

  /** Returns the work; null if it is impossible, or if the condition of its advice does not hold. */
  #prepare(remedy: Exclude<Remedy, Command>, trouble: RemedyPlace): (() => Promise<void>) | null {
    const place = placeOf(remedy, trouble);
    const host = place.host ?? '';
    const fate = this.#site.fateOf(host);
    const isGone = fate === 'gone' || (fate === 'away' && this.#givesUpSilentMachines);
    if ('fix' in remedy && remedy.fix === 'reconnect' && this.#givesUpSilentMachines) return null;
    if ('edit' in remedy) {
      if (remedy.edit === 'replace-host' && !isGone) return null;
      if (remedy.edit === 'revert-commit' && !this.#site.crashesByDefinition(host)) return null;
      const isRemoved =
        remedy.edit === 'revert' &&
        remedy.key !== 'hosts' &&
        !this.#site.addresses('machines').includes(host);
      if (isRemoved && isGone) return null;
    }
    return this.#site.prepare(remedy, place);
  }
}

const placeOf = (remedy: Remedy, trouble: RemedyPlace): RemedyPlace =>
  remedy.host === undefined ? { ...trouble, ...remedy } : remedy;

/** A person who is sent to a node's log removes the cause that it shows. */
const withLogsRead = (remedy: Remedy): Remedy =>
  isCommand(remedy) && remedy.run === 'logs' ? { fix: 'other' } : remedy;

const isAcceptedLoss = (remedies: WayOut): boolean =>
  remedies.some(isRecovery) && remedies.some(isRestore);

/** Whether this names the restore, and exactly the data that no disk holds. */
function namesTheLoss(
  { ways_out, message }: Told,
  { isMetadataLost, tables, lostTables }: Inspection,
): boolean {
  if (ways_out.flat().some(one => 'fix' in one && one.fix === 'restore-snapshot'))
    return isMetadataLost;
  const restore = ways_out.flat().filter(isCommand).find(isRestore);
  if (restore === undefined) return false;
  if (restore.options?.[''] === 'all') return isMetadataLost;
  const named = [...new Set(message.match(/\w+\.\w+/g))].filter(name => tables.includes(name));
  return named.length > 0 && named.sort().join() === lostTables.toSorted().join();
}
