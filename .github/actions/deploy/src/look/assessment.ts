import { compareReleases } from '#compiler/releases/order.ts';
import type { InventoryByAddress } from '../machine/machine-seen.ts';
import type { MachineState } from '../report/machine-table.ts';
import type { ClusterSurvey } from '../starrocks/cluster-seen.ts';
import { containerMigrationSteps } from './bring-over.ts';
import { clusterFindings, hostsByRelease, type LookFinding, worstFirst } from './findings.ts';
import type { ClusterMembers, MemberRow } from './machine.ts';
import { machineFindings } from './machine-findings.ts';
import { machineStates } from './machine-states.ts';
import { releaseAdvice } from './next-release.ts';
import { type BlindSpot, blindSpots } from './unseen.ts';

/** The result of one look at a cluster: the page for people and the JSON for programs. */
export interface ClusterAssessment {
  readonly asked: string;
  /** Releases that nodes run, the oldest first. */
  readonly releases: readonly string[];
  readonly machines: readonly MachineState[];
  readonly findings: readonly LookFinding[];
  readonly next_release: readonly string[];
  /** Steps that move nodes that run without a container into containers of this program. */
  readonly bring_over: readonly string[];
  readonly unseen: readonly BlindSpot[];
}

/** Judges a running cluster by what StarRocks reports. @param machines what SSH showed; empty if it was not used */
export function assessCluster(rows: ClusterSurvey, machines: InventoryByAddress = {}): ClusterAssessment {
  const seen = correctStaleRows(rows, machines);
  const releases = [...hostsByRelease(seen).keys()].sort(compareReleases);
  const [oldest] = releases;
  return {
    asked: seen.asked,
    releases,
    machines: machineStates(seen),
    findings: worstFirst([...clusterFindings(seen), ...machineFindings(machines)]),
    next_release: oldest === undefined ? [] : releaseAdvice(oldest),
    bring_over: containerMigrationSteps(seen, machines),
    unseen: blindSpots(seen, machines),
  };
}

/**
 * Without a leader, the rows are what the asked FE remembers, and dead nodes are still alive in them. So an FE counts
 * as alive only if it answers itself. A BE or CN is not alive if neither its machine's FE nor SSH answers.
 */
function correctStaleRows(seen: ClusterSurvey, machines: InventoryByAddress): ClusterSurvey & ClusterMembers {
  const { led, fe_settings, frontends, backends, compute_nodes } = seen;
  if (led || Object.values(fe_settings).every(({ known }) => !known)) return seen;
  const isSilent = (host: string): boolean => fe_settings[host]?.known === false;
  const isGone = (host: string): boolean => isSilent(host) && machines[host]?.known === false;
  const silent = new Set<MemberRow>();
  const silenced = <R extends MemberRow>(row: R): R => {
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
