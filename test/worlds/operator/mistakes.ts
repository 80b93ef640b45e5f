import type { Remedy, RemedyPlace } from '#compiler/base/way-out.ts';
import type { Mistake } from './bad-days.ts';
import { type Command, isLook, type Site } from './site.ts';

/** So many times an operator who gives up early reads the program's advice before the machines turn up again. */
const HASTY_ROUNDS = 2;

/** Makes the one mistake of a day, at its first opportunity. */
export class Slip {
  readonly #site: Site;
  readonly #log: string[];
  readonly #mistake: Mistake | undefined;
  #rounds = 0;
  wasMade = false;

  constructor(site: Site, log: string[], mistake: Mistake | undefined) {
    this.#site = site;
    this.#log = log;
    this.#mistake = mistake;
  }

  /** Returns what the operator types instead of this command. */
  commandsFor(command: Command): Command[] {
    if (this.wasMade || this.#mistake === undefined || isLook(command)) return [command];
    const typed = this.#mistyped(command, this.#mistake);
    if (typed !== null) this.#note();
    return typed ?? [command];
  }

  /** Returns the place at which the operator makes an edit that gives a machine or its disks up. */
  placeFor(remedy: Remedy, place: RemedyPlace): RemedyPlace {
    const givesUp =
      'edit' in remedy &&
      (remedy.edit === 'replace-host' || (remedy.edit === 'set' && remedy.key === 'disks_lost'));
    if (this.wasMade || this.#mistake?.kind !== 'wrong-machine' || !givesUp) return place;
    const host = this.#otherMachine([place.host ?? ''], this.#mistake);
    if (host === undefined) return place;
    this.#note();
    return { host };
  }

  /** Call before each reading of advice. Returns whether the operator takes silent machines for lost this time. */
  givesUpSilentMachines(): boolean {
    if (this.#mistake?.kind !== 'gives-up-early' || this.#rounds++ >= HASTY_ROUNDS) return false;
    if (this.#site.addresses('machines').every(host => this.#site.fateOf(host) !== 'away'))
      return false;
    this.#note();
    return true;
  }

  #note(): void {
    this.wasMade = true;
    this.#log.push(`? ${this.#mistake?.kind}`);
  }

  #mistyped(command: Command, mistake: Mistake): Command[] | null {
    if (mistake.kind === 'repeated-command')
      return command.run === 'deploy' ? null : [command, command];
    if (mistake.kind === 'needless-recovery') {
      const frontends = this.#site.addresses('frontends');
      const lost = frontends.filter((_, index) => index !== mistake.at % frontends.length);
      return lost.length === 0 ? null : [{ run: 'recover', options: { lost: lost.join() } }];
    }
    const named = (command.options?.['lost'] ?? command.host)?.split(',');
    if (named === undefined || mistake.kind === 'gives-up-early') return null;
    const index = mistake.at % named.length;
    const wrong =
      mistake.kind === 'wrong-machine' ? this.#otherMachine(named, mistake) : `${named[index]}9`;
    if (wrong === undefined) return null;
    const list = named.with(index, wrong).join();
    return [
      command.run === 'recover'
        ? { ...command, options: { ...command.options, lost: list } }
        : { ...command, host: list },
    ];
  }

  #otherMachine(named: readonly string[], { at }: Mistake): string | undefined {
    const others = this.#site.addresses('machines').filter(host => !named.includes(host));
    return others[at % others.length];
  }
}
