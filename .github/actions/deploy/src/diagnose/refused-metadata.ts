import { type Advice, anyOf, DEPLOY, revertKey, way, worded } from '#compiler/base/way-out.ts';
import { compareReleases, findReleaseSeries, seriesOf } from '#compiler/releases/release-table.ts';
import { releaseAt } from '../planner/world/releases/running-release.ts';
import { SKIP_ENTRIES_BY_ID } from '../planner/world/settings/journal-skipping.ts';
import type { NodeEvidence } from './evidence.ts';
import {
  cleanLogLines,
  exitMayBeTransient,
  lastMatchingLine,
  linesSinceLastSuccessfulStart,
} from './logs.ts';

/* An FE that cannot load its image or replay its journal: how its log shows that, and what helps without any loss. */

export const UNREADABLE_METADATA =
  /load meta block\b.*failed|failed to load journal type|fail to read journal entity|Not compatible with meta version/i;

/** An FE that skips such an entry logs the same words as a warning. */
export const UNKNOWN_ENTRY = /^(?!.*\bWARN\b).*UNKNOWN Operation Type/;

/** The lines of GlobalStateMgr with the id of an entry that has failed, and of one that a setting has skipped. */
const FAILED_ENTRY = /when replay journal (\d+), will exit/;
const SKIPPED_ENTRY = /DANGER: SKIP JOURNAL, id: (\d+)/g;

/** Whether the FE's log since it was last up shows that it has given up on its image or its journal. */
export function hasRefusedMetadata(log: string): boolean {
  if (exitMayBeTransient(log)) return false;

  const lines = linesSinceLastSuccessfulStart(cleanLogLines(log));
  // A skipped entry is logged with the stack trace of its failure.
  const hasSkippedEntry = lines.some(line => line.search(SKIPPED_ENTRY) >= 0);
  const signs = hasSkippedEntry ? [FAILED_ENTRY] : [UNREADABLE_METADATA, UNKNOWN_ENTRY];
  return lines.some(line => signs.some(sign => sign.test(line)));
}

export const ROLL_BACK: Advice = way`If its release has just changed, ${revertKey('starrocks.version', 'roll back to the one that it last ran')}.`;

/** A newer patch may fix a bug in the replay. It reaches FEs that crash, even without a leader. */
export function adviceToPatch({ view, node }: NodeEvidence): Advice {
  const release = releaseAt(node) ?? view.desired.version;
  const newestPatch = findReleaseSeries(release)?.newestPatch;
  const isKnown = newestPatch !== undefined && compareReleases(newestPatch, release) > 0;

  const setPatch = worded(
    { edit: 'set', key: 'starrocks.version', ...(isKnown && { value: newestPatch }) },
    `set \`starrocks.version\` to a newer patch of ${seriesOf(release)}${isKnown ? `, such as ${newestPatch}` : ''}`,
  );
  return way`If a bug of StarRocks is the cause, ${setPatch}, and ${DEPLOY}.`;
}

/** Whether the FE fails at one entry of its journal, and not at its image or at a whole file. */
export const stopsAtEntry = ({ logSinceLastUp }: NodeEvidence): boolean =>
  /journal (?:type|entity)/.test(lastMatchingLine(logSinceLastUp, UNREADABLE_METADATA) ?? '');

/** Returns how to skip the journal entry at which the FE stops, which loses that change. */
function adviceToSkipEntry({ logSinceLastUp: log }: NodeEvidence): Advice {
  const failedId = FAILED_ENTRY.exec(lastMatchingLine(log, FAILED_ENTRY) ?? '')?.[1];
  const key = `fe_conf.${SKIP_ENTRIES_BY_ID}`;
  const skip =
    failedId === undefined
      ? worded(
          { edit: 'set', key },
          `add the id after "when replay journal" in its log to \`${SKIP_ENTRIES_BY_ID}\``,
        )
      : worded(
          { edit: 'set', key, value: [...new Set([...skippedIds(log), failedId])].join(',') },
          `add ${failedId} to the ids in \`${SKIP_ENTRIES_BY_ID}\``,
        );
  return way`If no patch helps, give up the change in that entry: ${skip} under \`fe_conf\`, and ${DEPLOY}.`;
}

const skippedIds = (log: string): string[] =>
  [...log.matchAll(SKIPPED_ENTRY)].flatMap(([, id]) => id ?? []);

/** Returns the ways out that need no leader, those that lose nothing first. */
export const adviceWithoutLeader = (evidence: NodeEvidence): Advice =>
  anyOf(
    ROLL_BACK,
    adviceToPatch(evidence),
    stopsAtEntry(evidence) ? adviceToSkipEntry(evidence) : null,
  );
