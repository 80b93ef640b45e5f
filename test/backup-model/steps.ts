/** The files that a spoiling can hit: those of StarRocks' snapshots, and those of the backup's own folder. */
export const FILE_KINDS = {
  dcgs: /\.dcgs_snapshot\./,
  data: /\.dat\./,
  header: /(\.hdr|\/meta)\.\w+$/,
  info: /\/__info_/,
  meta: /\/__meta\./,
  manifest: /\/manifest\.json$/,
  'manifest copy': /\/manifest\.copy\.json$/,
  counts: /\/rows\.json$/,
  definitions: /\/definitions\.json$/,
  'file list': /\/files\//,
  image: /\/metadata\.tar/,
} as const;

export interface Spoiling {
  readonly kind: 'spoil';
  readonly how: 'vanishes' | 'changes';
  readonly file: keyof typeof FILE_KINDS;
  /** Chooses among the files of that kind, the newest backup's first. */
  readonly at: number;
  /** Whether it hits a backup that has its manifest, or one that is being made. */
  readonly of: 'finished' | 'unfinished';
}

/** Something that people, time or bad luck do. An act does nothing if its object is not there. */
export type Act =
  /** `refill` empties the table, and loads as many other rows in as many loads. */
  | { readonly kind: 'insert' | 'update' | 'truncate' | 'refill'; readonly table: string }
  /** `replace-column` drops the last column, and adds one of the same name and type. */
  | { readonly kind: 'add-column' | 'drop-column' | 'replace-column'; readonly table: string }
  | { readonly kind: 'create-table' | 'drop-table'; readonly table: string }
  | { readonly kind: 'rename-table'; readonly table: string; readonly to: string }
  /** The two ends of an INSERT OVERWRITE. */
  | { readonly kind: 'begin-overwrite' | 'end-overwrite'; readonly table: string }
  | { readonly kind: 'grant' | 'revoke'; readonly table: string }
  | { readonly kind: 'drop-database'; readonly database: string }
  | { readonly kind: 'drop-user'; readonly user: string }
  | { readonly kind: 'drop-all-databases' | 'found-anew' | 'leave-write-check' }
  | { readonly kind: 'wait'; readonly seconds: number }
  | Spoiling;

/** A moment of a run: before the request that comes `later` requests after its first `changes` changes. */
export interface Moment {
  readonly changes: number;
  readonly later: number;
}

export type Trouble =
  | { readonly kind: 'killed'; readonly at: Moment }
  | { readonly kind: 'meanwhile'; readonly at: Moment; readonly act: Act }
  /** A job such as dbt repeats its acts, with up to `pause` requests of the run between two of them. */
  | {
      readonly kind: 'job';
      readonly acts: readonly Act[];
      readonly pause: number;
      readonly rounds: number;
    }
  | { readonly kind: 'refused'; readonly query: 'COUNT' | 'SHOW ROLES' | 'image' };

/** A run of the program. */
export interface Command {
  readonly kind: 'backup' | 'prove' | 'restore' | 'swap';
  /** For a restore or a swap: `all`, a database or a table. */
  readonly what?: string;
  /** For `--from`: how many backups are newer than the one that it names. */
  readonly from?: number;
  readonly databases?: readonly string[];
  readonly dryRun?: true;
  readonly trouble?: Trouble;
}

export type Step = Act | Command;

export interface Sequence {
  /** `backup.keep` of cluster.yaml. */
  readonly keep: number;
  readonly steps: readonly Step[];
}

export const isCommand = (step: Step): step is Command =>
  ['backup', 'prove', 'restore', 'swap'].includes(step.kind);
