/** An operation of a run on a machine or on the cluster, as seen on the wire. */
export interface Operation {
  /** `activate`, `SQL ADD FOLLOWER`: what a sample has to cover. */
  readonly kind: string;
  /** The same in every run that does the same: `activate starrocks-fe on 127.0.0.2`. */
  readonly what: string;
  /** True if a payload follows the header, so that only half of the request may arrive. */
  readonly carries: boolean;
}

/** An operation and how often it has been begun before in the same run, from 1. */
export interface Position extends Operation {
  readonly nth: number;
}

/**
 * The moment when the connections of a run are cut: before the machine receives the operation, after half of the
 * request, right after all of it, or when the operation is done and the answer is on its way.
 */
export const CUTS = ['before', 'half', 'during', 'after'] as const;
export type Cut = (typeof CUTS)[number];

export const positionText = ({ what, nth }: Position): string =>
  nth === 1 ? what : `${what} #${nth}`;

/** Half a request differs from none only if there is a payload. */
export const cutsAt = ({ carries }: Operation): readonly Cut[] =>
  CUTS.filter(cut => carries || cut !== 'half');
