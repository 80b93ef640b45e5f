import type { Bucket } from '../bucket.ts';
import type { Clock } from '../clock.ts';
import { ACCOUNT_STATEMENTS } from './account-statements.ts';
import { Catalog } from './catalog.ts';
import { JOB_STATEMENTS } from './job-statements.ts';
import type { Job, JobFaults } from './jobs.ts';
import type { Snapshot } from './snapshot.ts';
import { TABLE_STATEMENTS } from './table-statements.ts';

export type Rows = Record<string, string>[];

/** The form of a statement, and its answer. `parts` are the groups of the form, with '' for one that is absent. */
export type Statement = readonly [
  form: RegExp,
  answer: (starrocks: StarRocks, ...parts: string[]) => Rows | undefined,
];

/** Listings of things that the clusters of the model never have. */
const EMPTY_LISTINGS = [
  /^SHOW (CATALOGS|GLOBAL FUNCTIONS|GLOBAL VARIABLES|VERBOSE VARIABLES|VERBOSE RESOURCE GROUPS ALL)$/,
  /^SHOW (RESOURCES|STORAGE VOLUMES|DICTIONARY|SECURITY INTEGRATIONS|GROUP PROVIDERS|PLUGINS|BROKER|ANALYZE JOB)$/,
  /^SHOW (BASELINE|DATACACHE RULES|SQLBLACKLIST|SQL DIGEST BLACKLIST)$/,
  /^SHOW (FUNCTIONS|ROUTINE LOAD|FILE) FROM \S+$/,
  /^SHOW PROPERTY FOR \S+$/,
  /^SELECT .* FROM information_schema\.(tasks|pipes)$/,
];

const STATEMENTS: readonly Statement[] = [
  ...TABLE_STATEMENTS,
  ...JOB_STATEMENTS,
  ...ACCOUNT_STATEMENTS,
  [
    /^SHOW BACKENDS$/,
    () => [{ Alive: 'true', AvailCapacity: '1.000 TB', TotalCapacity: '2.000 TB' }],
  ],
  [/^SET enable_show_all_variables = true$/, () => []],
  ...EMPTY_LISTINGS.map((form): Statement => [form, () => []]),
];

/** Plays StarRocks 4.1 at the level of statement text, as far as backups and restores need it. */
export class StarRocks {
  readonly bucket: Bucket;
  readonly clock: Clock;
  /** Every snapshot that was ever taken, also by clusters that are lost. */
  readonly snapshots = new Map<string, Snapshot>();
  readonly faults: JobFaults = {};
  catalog = new Catalog('1');
  /** The user as whom the session acts. */
  sessionUser = 'root';
  #running: readonly Job[] = [];

  constructor(bucket: Bucket, clock: Clock) {
    this.bucket = bucket;
    this.clock = clock;
  }

  get isBusy(): boolean {
    return this.#running.some(job => job.isRunning);
  }

  begin(job: Job): Job {
    this.#running = [...this.#running.filter(one => one.isRunning), job];
    return job;
  }

  /** Lets the jobs catch up with the clock. */
  work(): void {
    for (const job of this.#running) job.advance(this.clock.now);
  }

  /** Replaces the cluster with an empty one, as after the loss of all machines. */
  foundAnew(): void {
    this.catalog = new Catalog(String(Number(this.catalog.id) + 1));
    this.#running = [];
  }

  /** @throws Refusal as StarRocks would, and any other error for a statement that the model does not know */
  answer(statement: string): Rows {
    // No name in the model needs its backquotes.
    const text = statement.replaceAll('`', '');
    for (const [form, answer] of STATEMENTS) {
      const found = form.exec(text);
      if (found !== null) return answer(this, ...found.slice(1).map(part => part ?? '')) ?? [];
    }
    throw new Error(`The model does not know this statement: ${statement}`);
  }
}
