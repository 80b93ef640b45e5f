import { scaled, sleep } from '../process/pace.ts';
import { endsGracefully } from '../releases.ts';
import { majorityOf } from './cluster-state.ts';
import type { FrontendProcess } from './frontend-process.ts';

/** min_graceful_exit_time_second and max_graceful_exit_time_second. A client may rely on more than the real 15 s. */
const [leastMs, mostMs] = [scaled(15_000, 200), scaled(60_000, 25_000)];

let isBegun = false;

/** Whether this FE answers its clients, but wants no new ones (GracefulExitFlag.java). */
export const isExiting = (): boolean => isBegun;

/**
 * Plays SIGUSR1: clients finish their statements, and the process exits with 0 (handleGracefulExit). It exits at once
 * with 255 if too few followers would remain, or if this release must not exit that way. A leader leads until its end.
 *
 * @param closeIdle closes the unused connections and returns the number of the others
 */
export async function exitGracefully(fe: FrontendProcess, closeIdle: () => number): Promise<never> {
  const begun = Date.now();
  const followers =
    fe.replication.state?.frontends.filter(other => other.role === 'FOLLOWER') ?? [];
  const alive = followers.filter(other => other.alive || other.name === fe.me.name).length;
  if (
    alive - 1 < majorityOf(followers.length) ||
    !endsGracefully(fe.release, fe.replication.isLeader ? 'leader' : 'other')
  ) {
    fe.log(
      'INFO',
      'The current number of FEs that are alive cannot match graceful exit condition',
      PLACE,
    );
    process.exit(255);
  }
  fe.log('INFO', 'start to handle graceful exit', PLACE);
  isBegun = true;
  while (closeIdle() > 0 || Date.now() - begun < leastMs) {
    if (Date.now() - begun > mostMs) {
      fe.log('WARN', 'graceful exit timeout', PLACE);
      process.exit(255);
    }
    await sleep(50);
  }
  fe.log('INFO', 'handle graceful exit successfully', PLACE);
  process.exit(0);
}

const PLACE = 'StarRocksFE.lambda$handleGracefulExit$0():260';
