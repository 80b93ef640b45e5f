import { createHash } from 'node:crypto';
import {
  type Act,
  type Command,
  FILE_KINDS,
  type Moment,
  type Sequence,
  type Spoiling,
  type Step,
} from './steps.ts';

const TABLES = ['shop.orders', 'shop.gen', 'hr.staff'];

/** Returns the sequence of a seed. */
export function randomSequence(seed: number): Sequence {
  const dice = new Dice(seed);
  const steps: Step[] = dice.chance(0.85) ? [{ kind: 'backup' }] : [];
  const length = 3 + dice.below(7);
  while (steps.length < length) steps.push(...episode(dice));
  return { keep: dice.one([1, 1, 2]), steps };
}

/** The choices of one sequence. Most of them are about one table, so that its steps meet each other. */
class Dice {
  readonly #focus: string;
  #bytes: Buffer;
  #at = 0;

  constructor(seed: number) {
    this.#bytes = createHash('sha512').update(String(seed)).digest();
    this.#focus = this.one([...TABLES, 'shop.gen']);
  }

  below(limit: number): number {
    if (this.#at === this.#bytes.length)
      [this.#bytes, this.#at] = [createHash('sha512').update(this.#bytes).digest(), 0];
    this.#at += 2;
    return this.#bytes.readUInt16BE(this.#at - 2) % limit;
  }

  chance(share: number): boolean {
    return this.below(1000) < 1000 * share;
  }

  one<const T>(all: readonly T[]): T {
    return all[this.below(all.length)] as T;
  }

  /** Returns up to `most` things. */
  some<T>(most: number, make: (dice: Dice) => T): T[] {
    return Array.from({ length: this.below(most + 1) }, () => make(this));
  }

  table(): string {
    return this.chance(0.8) ? this.#focus : this.one(TABLES);
  }

  database(): string {
    return this.table().replace(/\..*/, '');
  }
}

/** Returns a few steps. Single steps reach every state in the end; the others reach the deep ones sooner. */
function episode(dice: Dice): Step[] {
  const acts = () => dice.some(2, act);
  const single = () => [dice.chance(0.5) ? act(dice) : troubled(dice, command(dice))];
  return dice.one<() => Step[]>([
    single,
    single,
    single,
    () => [...acts(), troubled(dice, backup(dice)), ...dice.some(1, backup)],
    () => [...loss(dice), troubled(dice, restore(dice))],
    () => {
      const first = restore(dice);
      return [...loss(dice), first, ...acts(), first];
    },
    () => {
      const first = restore(dice);
      return [...loss(dice), ...killed(dice, first), ...acts(), first];
    },
    () => {
      const spoilt = dice.chance(0.7) ? [spoiling(dice, 'unfinished')] : [];
      return [
        ...killed(dice, { kind: 'backup' }),
        ...spoilt,
        ...acts(),
        backup(dice),
        ...loss(dice),
        restore(dice),
      ];
    },
    () => [spoiling(dice, 'finished'), ...dice.some(1, command), ...loss(dice), restore(dice)],
    () => {
      const what = dice.table();
      const swap: Command = { kind: 'swap', what };
      const tries = dice.chance(0.4) ? [...killed(dice, swap), ...acts()] : [];
      return [troubled(dice, { kind: 'restore', what }), ...acts(), ...tries, troubled(dice, swap)];
    },
    () => {
      const lost = dice.one(['found-anew', 'found-anew', 'drop-all-databases']);
      const back = dice.chance(0.2) ? [restore(dice), DROP_ALL] : [];
      const scratch = dice.one<Act>([
        { kind: 'create-table', table: 'scratch.notes' },
        { kind: 'create-table', table: dice.table() },
        { kind: 'leave-write-check' },
      ]);
      const backups = [backup(dice), ...dice.some(1, backup)];
      return [
        { kind: lost },
        ...back,
        scratch,
        ...backups,
        ...dice.some(1, () => DROP_ALL),
        restore(dice),
      ];
    },
    () => [
      ...dice.some(1, (): Act => ({ kind: 'create-table', table: `${dice.table()}_tmp` })),
      besideJob(dice),
    ],
    () => {
      const first = restore(dice);
      const uncounted: Command = { ...first, trouble: { kind: 'refused', query: 'COUNT' } };
      return [...loss(dice), uncounted, ...acts(), backup(dice), ...acts(), first];
    },
    () => [
      ...acts(),
      { kind: 'backup', databases: [dice.database()] },
      ...loss(dice),
      restore(dice),
    ],
    // The newest proven backup always stays, so only a later one shows what retention does.
    () => [
      backup(dice),
      ...dice.one<Act[]>([acts(), [DROP_ALL, { kind: 'leave-write-check' }]]),
      troubled(dice, backup(dice)),
    ],
  ])();
}

/** Returns a backup beside a job that builds tables in the ways of dbt. */
function besideJob(dice: Dice): Command {
  const build = (): Act[] => {
    const table = dice.table();
    const scratch = `${table}_tmp`;
    return dice.one<Act[]>([
      [
        { kind: 'drop-table', table },
        { kind: 'create-table', table },
      ],
      [
        { kind: 'create-table', table: scratch },
        { kind: 'drop-table', table: scratch },
      ],
      [
        { kind: 'create-table', table: scratch },
        { kind: 'drop-table', table },
        { kind: 'rename-table', table: scratch, to: table },
      ],
      [
        { kind: 'begin-overwrite', table },
        { kind: 'end-overwrite', table },
      ],
    ]);
  };
  const acts = [build(), ...dice.some(2, build)].flat();
  return {
    ...backup(dice),
    trouble: {
      kind: 'job',
      acts,
      pause: 1 + dice.below(dice.one([6, 20, 200])),
      rounds: dice.one([1, 500, 500]),
    },
  };
}

const DROP_ALL: Act = { kind: 'drop-all-databases' };

const loss = (dice: Dice): Act[] =>
  dice.one<Act[]>([
    [],
    [{ kind: 'drop-table', table: dice.table() }],
    [{ kind: 'drop-database', database: dice.database() }],
    [DROP_ALL],
    [{ kind: 'found-anew' }],
  ]);

const CHANGES = [
  'insert',
  'update',
  'truncate',
  'refill',
  'add-column',
  'drop-column',
  'replace-column',
] as const;

function act(dice: Dice): Act {
  const original = dice.table();
  const table = dice.chance(0.3) ? `${original}_restored` : original;
  if (dice.chance(0.5)) return { kind: dice.one(CHANGES), table };
  return dice.one<Act>([
    { kind: 'drop-table', table },
    { kind: 'drop-table', table: `${original}${dice.one(['_restored', '_replaced'])}` },
    { kind: 'create-table', table: dice.one([table, 'shop.extra', 'scratch.notes']) },
    { kind: 'drop-database', database: `${dice.database()}${dice.one(['', '_restored'])}` },
    { kind: 'drop-user', user: dice.one(['ann', 'fired']) },
    { kind: 'revoke', table: original },
    { kind: 'revoke', table: original },
    { kind: 'grant', table },
    { kind: dice.one(['found-anew', 'leave-write-check']) },
    { kind: 'wait', seconds: dice.one([60, 13 * 3600, 8 * 86_400]) },
    spoiling(dice, 'finished'),
  ]);
}

const spoiling = (dice: Dice, of: Spoiling['of']): Spoiling => ({
  kind: 'spoil',
  how: dice.one(['vanishes', 'vanishes', 'changes']),
  file: dice.chance(0.35) ? 'dcgs' : dice.one(Object.keys(FILE_KINDS) as Spoiling['file'][]),
  at: dice.below(dice.one([2, 8])),
  of,
});

const command = (dice: Dice): Command =>
  dice.one<() => Command>([
    () => backup(dice),
    () => restore(dice),
    () => ({ kind: 'prove' }),
    () => ({ kind: 'swap', what: dice.table() }),
  ])();

const backup = (dice: Dice): Command => ({
  kind: 'backup',
  ...(dice.chance(0.15) && { databases: [dice.database()] }),
});

function restore(dice: Dice): Command {
  const what = dice.one(['all', 'all', dice.database(), dice.table(), dice.table()]);
  return {
    kind: 'restore',
    what,
    ...(dice.chance(0.3) && { from: dice.below(3) }),
    ...(what === 'all' && dice.chance(0.15) && { databases: [dice.database()] }),
  };
}

/** About how many changes a run makes in StarRocks, in the bucket and in its record. */
const CHANGES_OF_RUN = { backup: 30, prove: 10, restore: 12, swap: 5 };

const moment = (dice: Dice, { kind }: Command): Moment => ({
  // A real backup spends most of its time in the upload, which follows about its eighth change.
  changes:
    kind === 'backup' && dice.chance(0.5) ? 6 + dice.below(5) : dice.below(CHANGES_OF_RUN[kind]),
  later: dice.one([0, dice.below(12)]),
});

/** Without a wait, the next run finds StarRocks still at work. */
const killed = (dice: Dice, run: Command): Step[] => [
  { ...run, trouble: { kind: 'killed', at: moment(dice, run) } },
  ...(dice.chance(0.7) ? [{ kind: 'wait', seconds: 60 } as const] : []),
];

function troubled(dice: Dice, run: Command): Command {
  if (dice.chance(0.45)) return run;
  const at = moment(dice, run);
  return dice.one<Command>([
    { ...run, dryRun: true },
    { ...run, trouble: { kind: 'killed', at } },
    { ...run, trouble: { kind: 'refused', query: dice.one(['COUNT', 'SHOW ROLES', 'image']) } },
    { ...run, trouble: { kind: 'meanwhile', at, act: actDuring(dice, run) } },
  ]);
}

/**
 * No run can answer for what happens after its last look. So during a backup only that backup is spoiled, and only
 * before it has its manifest; and during a restore or a swap, people leave the tables alone.
 */
function actDuring(dice: Dice, { kind }: Command): Act {
  const change: Act = { kind: dice.one([...CHANGES, 'drop-table']), table: dice.table() };
  if (kind === 'backup') return dice.one([change, spoiling(dice, 'unfinished')]);
  return kind === 'prove' ? change : spoiling(dice, 'finished');
}
