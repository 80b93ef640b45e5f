/** The words for a series that is newer than `RELEASE_SERIES`, and the consent to roll back from it. */

import { seriesOf } from './release-table.ts';

/** Says that the series of this release is unknown, as a clause without a full stop. */
export const unknownSeriesClause = (release: string): string =>
  `starrocks-ha does not know StarRocks ${seriesOf(release)} yet`;

export const UPDATE_PROGRAM = 'Update starrocks-ha.';

/** Says that the series of this release is unknown, and what follows from that. */
export const unknownSeriesNotice = (release: string): string =>
  `${unknownSeriesClause(release)}. It assumes that no older series can read its metadata, and restarts nodes for every change of fe_conf or be_conf.`;

/** Returns the entry of `accept_warnings` that allows a rollback from the series of this release. */
export const rollbackConsent = (release: string): string => `rollback-from/${seriesOf(release)}`;

/** Also true once the series is known: the entry then has no effect, but an update must not make it an error. */
export const isRollbackConsent = (entry: string): boolean =>
  /^rollback-from\/\d+\.\d+$/.test(entry);
