import { Bucket } from './bucket.ts';
import { Clock } from './clock.ts';
import { type Evidence, endedWith, namedBackup, observeBefore } from './judge/evidence.ts';
import { type Complaint, judge } from './judge/judge.ts';
import { askedTables, restoredCopy } from './judge/restore-rules.ts';
import { Ledger } from './ledger.ts';
import { People } from './people.ts';
import { Program } from './program.ts';
import { situationsOf } from './situations.ts';
import type { Table } from './starrocks/catalog.ts';
import { StarRocks } from './starrocks/starrocks.ts';
import { type Act, type Command, isCommand, type Sequence } from './steps.ts';
import { commandText, indented, plainText } from './story.ts';
import { Wire } from './wire.ts';

export interface Verdict {
  /** The first rule that a run has broken. The sequence ends there. */
  readonly complaint: Complaint | null;
  /** The steps so far, line by line, with the output of each run. */
  readonly story: readonly string[];
  /** One entry for each time that a run was in one of the `SITUATIONS`. */
  readonly situations: readonly string[];
}

/** Plays a sequence on a new cluster with an empty bucket, and judges each run. */
export function play(sequence: Sequence): Promise<Verdict> {
  const clock = new Clock();
  return clock.rule(() => new Stage(sequence.keep, clock).play(sequence));
}

class Stage {
  readonly #starrocks: StarRocks;
  readonly #ledger: Ledger;
  readonly #people: People;
  readonly #program: Program;
  readonly #story: string[];
  readonly #situations: string[] = [];
  readonly #settled = new Set<Table>();
  /** The ids of the clusters on which a restore or a swap has changed something, and has not ended with 0. */
  readonly #looseEnds = new Set<string>();

  constructor(keep: number, clock: Clock) {
    this.#starrocks = new StarRocks(new Bucket(), clock);
    this.#ledger = new Ledger(this.#starrocks);
    this.#people = new People(this.#starrocks);
    this.#program = new Program(this.#starrocks, this.#ledger, { keep });
    this.#story = [`keep: ${keep}`];
  }

  async play({ steps }: Sequence): Promise<Verdict> {
    let complaint: Complaint | null = null;
    for (const step of steps) {
      this.#takeASecond();
      if (isCommand(step)) complaint = await this.#run(step);
      else this.#perform(step);
      if (complaint !== null) break;
    }
    return { complaint, story: this.#story, situations: this.#situations };
  }

  /** StarRocks shows times in seconds, and people take more than a second to see that a job has ended. */
  #takeASecond(): void {
    this.#starrocks.work();
    this.#starrocks.clock.pass(1100);
  }

  #perform(act: Act, when = ''): void {
    const hit = act.kind === 'spoil' ? this.#ledger.spoil(act) : this.#people.do(act);
    if (typeof hit === 'string' && act.kind === 'spoil')
      this.#story.push(`${when}${hit} ${act.how}`);
    else if (hit === true) this.#story.push(`${when}${plainText(act)}`);
  }

  async #run(command: Command): Promise<Complaint | null> {
    const [starrocks, ledger] = [this.#starrocks, this.#ledger];
    starrocks.work();
    ledger.seeRunStart();
    const { listed } = ledger;
    const from = command.from === undefined ? undefined : listed[command.from % listed.length];
    const before = observeBefore(starrocks, ledger);
    const touched = new Set<string>();
    const wire: Wire = new Wire(starrocks, command.trouble, act => {
      if ('table' in act) touched.add(act.table);
      if (command.trouble?.kind !== 'job') this.#takeASecond();
      this.#perform(act, `  after ${wire.requests.at(-1) ?? 'its start'}: `);
    });
    this.#story.push(`$ ${commandText(command, from?.name)}`);
    try {
      const ending = await this.#program.run(command, from?.name ?? '', wire);
      wire.endJob();
      const { changes, refused, requests } = wire;
      if (refused !== null) this.#story.push(`  refused: ${refused}`);
      if (ending === null) this.#story.push(`  killed after ${requests.at(-1) ?? 'its start'}`);
      else this.#story.push(indented(ending.text), `  exit ${ending.code}`);
      const { catalog } = starrocks;
      const earlier = { settled: this.#settled, hasLooseEnds: this.#looseEnds.has(catalog.id) };
      return this.#judge({
        command,
        from,
        before,
        catalog,
        ledger,
        ending,
        changes,
        refused,
        touched,
        ...earlier,
      });
    } catch (error) {
      return {
        rule: 'No run crashes',
        what: error instanceof Error ? `${error.stack}` : String(error),
      };
    }
  }

  #judge(evidence: Evidence): Complaint | null {
    const complaint = judge(evidence);
    const { command, ending, changes, catalog } = evidence;
    this.#situations.push(...situationsOf(evidence));
    const isRestoring = command.kind === 'restore' || command.kind === 'swap';
    if (isRestoring && ending?.code !== 0 && ending?.isRefusal !== true && changes.length > 0)
      this.#looseEnds.add(catalog.id);
    const backup = namedBackup(evidence);
    if (backup !== undefined && endedWith(evidence, 'restore', 0)) {
      const copies = askedTables(command, backup).flatMap(
        ([name]) => restoredCopy(evidence, backup, name) ?? [],
      );
      for (const copy of copies) this.#settled.add(copy);
    }
    return complaint;
  }
}
