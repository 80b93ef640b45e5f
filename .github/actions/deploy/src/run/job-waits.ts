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
import type { RunPolicy } from './contract.ts';

interface Options extends Pick<RunPolicy, 'onProgress' | 'signal'> {
  readonly ask: (leader: string) => Promise<RunningJobs>;
  /** The limit for all waits of the run together. */
  readonly limitMs: number;
  /** Whether the run may restart nodes after that limit, even if jobs still run. */
  readonly mayInterrupt: boolean;
  readonly pollMs?: number;
}

/** Waits for StarRocks' own jobs before steps that would make them start over. All waits of a run share one limit. */
export class RunningJobWaiter {
  readonly #options: Options;
  #leftMs: number;
  #disturbed: RunningJobs = new Map();

  constructor(options: Options) {
    this.#options = options;
    this.#leftMs = options.limitMs;
  }

  /** Returns true if it has waited, because the cluster may have changed; a problem if the steps may not begin. */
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

  /** Notes for the report; [] if no job was disturbed. */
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

/** Whether the steps stop a BE, which runs these jobs, or the leader, which directs them. */
function disturbsJobs(steps: readonly Step[], v: ClusterView): boolean {
  const stops = stoppedNodes(steps.flatMap(step => step.operations));
  const backends = allBackends(v).filter(node => !holdsNoTablets(node));
  const leaders = allFrontends(v).filter(node => node.host.address === v.rows?.leader);
  return [...backends, ...leaders].some(node => stops.has(node.key) && node.row !== null && !isNodeDown(node));
}
