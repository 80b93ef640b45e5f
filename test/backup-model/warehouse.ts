import { Bucket } from './bucket.ts';
import { Clock } from './clock.ts';
import type { Ending } from './judge/evidence.ts';
import { Ledger } from './ledger.ts';
import { Program } from './program.ts';
import { StagedStarRocks } from './staged-starrocks.ts';
import { Wire } from './wire.ts';

export interface MadeBackup extends Ending {
  /** Its requests to StarRocks, without backquotes. */
  readonly statements: readonly string[];
  /** The tables in its snapshots, and those that its manifest calls missing. */
  readonly tables: readonly string[];
  readonly missing: readonly string[];
}

/** A cluster and a bucket in memory that a test sets up by hand, and backs up with the real engine. */
export class Warehouse {
  readonly starrocks = new StagedStarRocks(new Bucket(), new Clock());
  readonly #ledger = new Ledger(this.starrocks);

  /** @param scratch_tables as in cluster.yaml */
  async backUp(scratch_tables: readonly string[] = []): Promise<MadeBackup> {
    const program = new Program(this.starrocks, this.#ledger, { keep: 14, scratch_tables });
    const wire = new Wire(this.starrocks, undefined, () => undefined);
    const ending = await this.starrocks.clock.rule(() => program.run({ kind: 'backup' }, '', wire));
    if (ending === null) throw new Error('The run was killed.');
    const made = this.#ledger.backups.find(({ name }) => ending.headline.includes(name));
    const statements = wire.requests
      .filter(one => /^(?!GET |PUT |LIST |DELETE )[A-Z]/.test(one))
      .map(one => one.replaceAll('`', ''));
    return {
      ...ending,
      statements,
      tables: [...(made?.tables.keys() ?? [])].sort(),
      missing: made?.admits ?? [],
    };
  }
}
