import { setTimeout as sleep } from 'node:timers/promises';
import { plural } from '#compiler/diagnostics/wording.ts';
import type { Problem } from '../base/error.ts';
import {
  allBackends,
  allFrontends,
  type ClusterView,
  holdsNoTablets,
  isNodeDown,
} from '../planner/world/cluster-view.ts';
import { type Step, stoppedNodes } from '../planner/world/step.ts';
import type { RunningJobs } from '../remote/starrocks/running-jobs.ts';
import type { ConvergeOptions } from './contract.ts';

interface Options extends Pick<ConvergeOptions, 'onProgress' | 'signal'> {
  readonly ask: (leader: string) => Promise<RunningJobs>;
  /** The total time that one run may spend waiting for StarRocks jobs. */
  readonly limitMs: number;
  /** Whether the run may restart nodes once `limitMs` is used up, even if jobs still run. */
  readonly mayInterrupt: boolean;
  readonly pollMs?: number;
}

/**
 * Delays node restarts while StarRocks runs jobs that a restart would make start over, such as schema changes, loads
 * and backups. All such waits of a run share one time limit.
 */
export class RunningJobWaiter {
  readonly #options: Options;
  #leftMs: number;
  #disturbed: RunningJobs = new Map();

  constructor(options: Options) {
    this.#options = options;
    this.#leftMs = options.limitMs;
  }

  /**
   * Waits for running jobs that these steps would disturb. Returns true if it has waited, so that the caller observes
   * the cluster again. Returns a problem if the steps must not start.
   */
  readonly before = async (steps: readonly Step[], v: ClusterView): Promise<boolean | Problem> => {
    const { ask, onProgress, signal, limitMs, mayInterrupt, pollMs = 2000 } = this.#options;
    const leader = v.rows?.leader ?? null;
    if (leader === null || !disturbsJobs(steps, v)) return false;
    let jobs = await ask(leader);
    if (jobs.size === 0) return false;
    if (this.#leftMs <= 0) {
      if (!mayInterrupt) return jobsRunningProblem(jobs, limitMs / 1000);
      this.#disturbed = jobs;
      return false;
    }
    while (jobs.size > 0 && this.#leftMs > 0 && !signal.aborted) {
      onProgress({ host: null, service: null, doing: `waiting until these have finished: ${listed(jobs)}` });
      const began = performance.now();
      await sleep(Math.min(pollMs, this.#leftMs));
      jobs = await ask(leader);
      this.#leftMs -= performance.now() - began;
    }
    return true;
  };

  /** A warning for the report that names the jobs that still ran when nodes were restarted; [] if there were none. */
  get notes(): string[] {
    if (this.#disturbed.size === 0) return [];
    return [
      `Nodes were restarted while these still ran: ${listed(this.#disturbed)}. Check them with SHOW ALTER TABLE, SHOW LOAD, SHOW BACKUP or SHOW RESTORE.`,
    ];
  }
}

const jobsRunningProblem = (jobs: RunningJobs, seconds: number): Problem => ({
  code: 'E_JOBS_RUNNING',
  host: null,
  step: 'wait',
  message: `Nodes were not restarted, because these still ran after ${seconds} s: ${listed(jobs)}.`,
  hint: 'Deploy again when they have finished. To restart nodes all the same, remove `interrupt_jobs: false` from cluster.yaml.',
});

const listed = (jobs: RunningJobs): string => [...jobs].map(([kind, count]) => plural(count, kind)).join(', ');

/** Whether the steps would disturb running StarRocks jobs: they stop a live BE, which runs jobs, or the leader FE. */
function disturbsJobs(steps: readonly Step[], v: ClusterView): boolean {
  const stops = stoppedNodes(steps.flatMap(step => step.operations));
  const backends = allBackends(v).filter(node => !holdsNoTablets(node));
  const leaders = allFrontends(v).filter(node => node.host.address === v.rows?.leader);
  return [...backends, ...leaders].some(node => stops.has(node.key) && node.row !== null && !isNodeDown(node));
}
