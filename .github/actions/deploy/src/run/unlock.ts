import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import type { Problem } from '../error.ts';
import { shellQuote } from '../ssh/quote.ts';
import type { LockOwner, World } from '../world/world.ts';
import { requestedHosts } from './chosen-hosts.ts';
import type { ClusterMachines } from './fleet.ts';
import type { RunOptions, RunState } from './run-state.ts';
import unlockScript from './unlock.sh';

/** `alive`: a living run holds the lock. `left`: a process that a dead run has left behind holds it. */
type LockState = 'free' | 'alive' | 'left' | 'freed' | 'stuck';

/**
 * Reports who holds the locks, and frees those of dead runs. A lock that stays held is a problem, except in a dry run.
 */
export async function freeDeadLocks(
  options: RunOptions,
  machines: ClusterMachines,
  { hosts }: World,
): Promise<Pick<RunState, 'freed' | 'notes' | 'problems' | 'ended'>> {
  const { dryRun } = options;
  const locked = requestedHosts(options).flatMap(host => {
    const answer = hosts[host.address];
    return answer?.known !== true || answer.value.lock === null ? [] : [{ host, owner: answer.value.lock }];
  });
  const answers = await Promise.all(
    locked.map(async one => ({ ...one, ...(await runUnlockScript(machines, one.host, dryRun)) })),
  );
  const notes = locked.length === 0 ? ['No machine is locked.'] : [];
  const problems: Problem[] = [];
  for (const { host, owner, state, processes } of answers) {
    const { address } = host;
    const message = lockStateText(address, state, ownerText(owner), processes.join(', '));
    if (dryRun || (state !== 'alive' && state !== 'stuck')) notes.push(message);
    else problems.push({ code: 'E_LOCKED', host: address, step: 'unlock', message, hint: HINTS[state] });
  }
  const freed = answers.flatMap(({ host, state }) => (state === 'freed' ? [host] : []));
  const isFree = answers.every(({ state }) => state === 'free');
  return { freed, notes, problems, ended: freed.length > 0 ? 'changed' : isFree ? 'converged' : 'differs' };
}

interface Answer {
  readonly state: LockState;
  /** For example `docker (812)`. */
  readonly processes: readonly string[];
}

async function runUnlockScript(machines: ClusterMachines, host: CompiledHost, dryRun: boolean): Promise<Answer> {
  const words = ['sh', '-c', shellQuote(unlockScript), 'sh', shellQuote(host.deploy_dir), dryRun ? 'look' : 'free'];
  const { stdout } = await machines.connections.exec(host, words.join(' '));
  const lines = (stdout.split('\nstarrocks-ha unlock\n')[1] ?? '').split('\n');
  const said = lines.find(line => line.startsWith('state '))?.slice('state '.length);
  const state = STATES.find(one => one === said) ?? 'stuck';
  const processes = lines.flatMap(line => {
    const match = /^process (\d+) (.*)$/.exec(line);
    return match === null ? [] : [`${match[2]} (${match[1]})`];
  });
  return { state, processes };
}

const STATES: readonly LockState[] = ['free', 'alive', 'left', 'freed', 'stuck'];

const ownerText = (owner: LockOwner): string =>
  owner.run ? `${owner.run} (${owner.actor || 'somebody'}, since ${owner.since})` : 'an unknown program';

const HINTS = {
  alive: 'Wait until that run ends, or cancel it.',
  stuck: 'Log in to the machine and check what that process waits for.',
};

function lockStateText(address: string, state: LockState, by: string, processes: string): string {
  switch (state) {
    case 'free':
      return `The lock of ${address} is free again.`;
    case 'alive':
      return `${address} is locked by ${by}, which still runs: ${processes}.`;
    case 'left':
      return `${address} is locked by ${by}. That run is gone, but processes that it started still run: ${processes}. Run unlock with a reason, and not as a dry run, to stop them.`;
    case 'freed':
      return `The lock of ${address}, held by ${by}, is free. Processes that it left were stopped: ${processes}. Deploy again.`;
    case 'stuck':
      return `The lock of ${address}, held by ${by}, could not be freed: ${processes || 'its holder belongs to another user'}.`;
  }
}
