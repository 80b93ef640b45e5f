import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { newSshCounters } from '#deploy/remote/ssh/counters.ts';
import type { RunOptions } from '#deploy/run/run-state.ts';
import { everything } from '../planner/plan/worlds.ts';

/** A deploy of the whole cluster from a terminal, without a clone and without a key for any machine. */
export function runOptions(cluster: ClusterJson, more: Partial<RunOptions> = {}): RunOptions {
  const { signal = new AbortController().signal } = more;
  return {
    mode: 'deploy',
    desired: { cluster, filesByHost: new Map() },
    provenance: { repository: 'us/here', commit: '', run: 'ada@laptop', actor: 'ada' },
    generatedFolder: '',
    cloneFolder: '',
    headOfMain: async () => null,
    request: everything,
    approval: null,
    reason: null,
    dryRun: false,
    checkWrites: false,
    password: null,
    parallelism: 1,
    onProgress: () => undefined,
    signal,
    sshOptions: {
      credentials: { privateKey: '', passphrase: null },
      knownHosts: [],
      counters: newSshCounters(),
      signal,
    },
    secrets: [],
    ...more,
  };
}
