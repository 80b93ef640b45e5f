import { joinWithAnd } from '#compiler/base/message-text.ts';
import { type Advice, anyOf, way } from '#compiler/base/way-out.ts';
import type { ClusterView } from '../planner/world/cluster-view.ts';
import { adviceToRestoreCluster } from '../planner/world/nodes/node-advice.ts';
import {
  goneVoters,
  machinesToCallLost,
  RECOVERY_COST,
  recoverCommand,
} from '../planner/world/recovery/lost-majority.ts';
import { survivorsOf } from '../planner/world/recovery/surviving-metadata.ts';
import { asTodo, type Diagnosis } from './diagnosis.ts';
import type { NodeEvidence } from './evidence.ts';
import { withoutLogPrefix, withoutNumbers } from './logs.ts';
import { adviceWithoutLeader, stopsAtEntry } from './refused-metadata.ts';

/** An FE that does not start with its metadata, and the diagnosis that says so. */
interface FailedFrontend {
  readonly evidence: NodeEvidence;
  readonly diagnosis: Diagnosis;
}

/**
 * Diagnoses a cluster whose FEs cannot elect a leader, because they all stop with one error. That points at the release
 * or at an entry of the journal, and not at their disks. Returns null if each FE may have a damage of its own.
 */
export function diagnoseSharedError(
  view: ClusterView,
  failures: readonly FailedFrontend[],
): Diagnosis | null {
  const [first] = failures;
  if (first === undefined || !haveOneCause(view, failures)) return null;

  const addresses = failures.map(({ evidence }) => evidence.node.host.address);
  const subject = addresses.length === 1 ? 'the FE on' : 'the FEs on';
  return {
    node: 'cluster',
    code: 'D_META_UNREADABLE',
    seen: `${subject} ${joinWithAnd(addresses)}: ${withoutLogPrefix(first.diagnosis.seen)}`,
    cause:
      addresses.length === 1
        ? 'No FE can lead, because this one stops while it reads its metadata. The metadata may be whole, so keep it.'
        : 'No FE can lead, because they stop with the same error. Their metadata is probably whole, so keep it.',
    ...asTodo(
      anyOf(adviceWithoutLeader(first.evidence), lastResort(first.evidence, new Set(addresses))),
    ),
  };
}

function haveOneCause({ frontends }: ClusterView, failures: readonly FailedFrontend[]): boolean {
  const codes = new Set(failures.map(({ diagnosis }) => diagnosis.code));
  const errors = new Set(
    failures.map(({ diagnosis }) => withoutNumbers(withoutLogPrefix(diagnosis.seen))),
  );
  if (codes.size > 1 || codes.has('D_DROPPED')) return false;

  // A single failure logs several lines, and the log of each FE may end at a different line.
  if (codes.has('D_META_UNREADABLE')) return true;

  return errors.size === 1 && failures.length > 1 && failures.length === frontends.length;
}

/**
 * Another FE may be able to start, because it lacks the entry or has sound files. A restore is never needed for one
 * entry, which the FEs can skip.
 */
function lastResort(evidence: NodeEvidence, failed: ReadonlySet<string>): Advice | null {
  const { view } = evidence;
  const hasOtherSurvivor = survivorsOf(view, failed).some(({ host }) => !failed.has(host.address));
  if (!hasOtherSurvivor) return stopsAtEntry(evidence) ? null : adviceToRestoreCluster(view);

  return way`As a last resort, run ${recoverCommand(machinesToCallLost(view, goneVoters(view, failed)))}. ${RECOVERY_COST}`;
}
