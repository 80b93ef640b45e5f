import { compareReleases } from '#compiler/releases/order.ts';
import type { MachinesSeen } from '../machine/machine-seen.ts';
import type { MachineState } from '../report/machine-table.ts';
import type { ClusterSeen } from '../starrocks/cluster-seen.ts';
import { bringOver } from './bring-over.ts';
import { type Finding, findings, releasesOf, worstFirst } from './findings.ts';
import type { Members, Row } from './machine.ts';
import { machineFindings } from './machine-findings.ts';
import { machineStates } from './machine-states.ts';
import { nextRelease } from './next-release.ts';
import { type Unseen, unseen } from './unseen.ts';

/** The result of one look at a cluster: the page for people and the JSON for programs. */
export interface Assessment {
  readonly asked: string;
  /** Releases that nodes run, the oldest first. */
  readonly releases: readonly string[];
  readonly machines: readonly MachineState[];
  readonly findings: readonly Finding[];
  readonly next_release: readonly string[];
  /** Steps that move nodes that run without a container into containers of this program. */
  readonly bring_over: readonly string[];
  readonly unseen: readonly Unseen[];
}

/** Judges a running cluster by what StarRocks reports. @param machines what SSH showed; empty if it was not used */
export function assess(rows: ClusterSeen, machines: MachinesSeen = {}): Assessment {
  const seen = asTheyAnswer(rows, machines);
  const releases = [...releasesOf(seen).keys()].sort(compareReleases);
  const [oldest] = releases;
  return {
    asked: seen.asked,
    releases,
    machines: machineStates(seen),
    findings: worstFirst([...findings(seen), ...machineFindings(machines)]),
    next_release: oldest === undefined ? [] : nextRelease(oldest),
    bring_over: bringOver(seen, machines),
    unseen: unseen(seen, machines),
  };
}

/**
 * Without a leader, the rows are what the asked FE remembers, and dead nodes are still alive in them. So an FE counts
 * as alive only if it answers itself. A BE or CN is not alive if neither its machine's FE nor SSH answers.
 */
function asTheyAnswer(seen: ClusterSeen, machines: MachinesSeen): ClusterSeen & Members {
  const { led, fe_settings, frontends, backends, compute_nodes } = seen;
  if (led || Object.values(fe_settings).every(({ known }) => !known)) return seen;
  const isSilent = (host: string): boolean => fe_settings[host]?.known === false;
  const isGone = (host: string): boolean => isSilent(host) && machines[host]?.known === false;
  const silent = new Set<Row>();
  const silenced = <R extends Row>(row: R): R => {
    const shown = { ...row, alive: false };
    if (row.alive) silent.add(shown);
    return shown;
  };
  return {
    ...seen,
    frontends: frontends.map(row => (isSilent(row.host) ? silenced(row) : row)),
    backends: backends.map(row => (isGone(row.host) ? silenced(row) : row)),
    compute_nodes: compute_nodes.map(row => (isGone(row.host) ? silenced(row) : row)),
    silent,
  };
}
