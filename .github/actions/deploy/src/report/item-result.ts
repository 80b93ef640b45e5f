import type { Problem } from '../base/error.ts';

interface Item {
  /** A `definition` is anything that is not rows: a user, a grant, a view, a setting. */
  readonly item: 'table' | 'database' | 'definition' | 'backup';
  /** Such as `sales.orders`, `the view sales.by_day`, or the name of a backup. */
  readonly name: string;
  /** SQL statements for the person. They are printed apart from the message, where no line break can change them. */
  readonly statements?: readonly string[];
}

/** The item is as it should be. */
interface GoodResult extends Item {
  /**
   * `saved`: it is in the backup. `verified`: it came back, and was compared with the backup. `uncounted`: a table came
   * back and was compared, apart from partitions that were written to during the backup. `present`: the cluster had
   * this definition already.
   */
  readonly kind: 'saved' | 'verified' | 'uncounted' | 'present';
  /** A sentence that a person has to read even so, for example about a right that somebody has gained. */
  readonly message?: string;
  /** For a table: the number of rows that were compared. */
  readonly rows?: number;
  /** For an `uncounted` table: the rows that were read from the partitions without a count. */
  readonly uncounted_rows?: number;
}

/** The item needs a person, and the run exits with 2. */
interface OpenResult extends Item {
  /**
   * `not-compared`: it came back, but may differ from the backup. `differs`: it came back in another form, such as a
   * user without the password. `left-out`: the backup lacks it, or a restore cannot create it. `damaged`: the backup
   * has a mark of damage.
   */
  readonly kind: 'not-compared' | 'differs' | 'left-out' | 'damaged';
  /** Says in one or two sentences what is not as it was, and what to do. */
  readonly message: string;
}

/** The item is missing, and the run exits with 1. */
interface FailedResult extends Item {
  /** `lost`: the bucket does not hold it as it was. `failed`: it could not be copied, and another run may succeed. */
  readonly kind: 'lost' | 'failed';
  readonly problem: Problem;
}

/** How one table, definition or backup has ended in a backup or restore. Results with one message show it once. */
export type ItemResult = GoodResult | OpenResult | FailedResult;
