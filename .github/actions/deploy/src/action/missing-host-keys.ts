/** Finds the machines and bastions that a pull request leaves without a host key. A deploy cannot log in there. */
import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { quoteCommand } from '#compiler/base/command-text.ts';
import { abbreviateList } from '#compiler/base/message-text.ts';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { Problem } from '../base/error.ts';
import { untrustedHostNames } from '../diagnose/host-keys.ts';
import { hasHostKeys, isSampleCluster } from '../remote/repository/compare-commits.ts';
import { parseKnownHosts } from '../remote/ssh/known-hosts.ts';

interface ChangeWithKeys {
  /** null if the pull request creates the cluster. */
  readonly before: ClusterJson | null;
  readonly head: ClusterJson;
  /** The texts of the known_hosts file. */
  readonly keys: { readonly before: string; readonly after: string };
}

interface HostKeyObjections {
  readonly refusal: Problem | null;
  readonly warnings: readonly string[];
}

const NOTHING_MISSING: HostKeyObjections = { refusal: null, warnings: [] };

/**
 * Refuses a change after which an SSH server newly lacks its host key. Only warns if a workflow may give the deploy keys
 * that the repository does not have.
 */
export function checkHostKeysOfChange(
  change: ChangeWithKeys,
  knownHostsFile: string,
): HostKeyObjections {
  const servers = serversNewlyWithoutKey(change);
  if (servers.length === 0 || isManagedWithoutKeys(change)) return NOTHING_MISSING;

  const message = `No host key of ${abbreviateList(servers, 5)} is in cluster.yaml or ${knownHostsFile}.`;
  const workflow = workflowWithOwnKeys(knownHostsFile);
  if (workflow !== undefined)
    return {
      refusal: null,
      warnings: [`${message} The deploy fails unless ${workflow} supplies each key.`],
    };

  const hint = `Run ${quoteCommand('trust')}, and commit ${knownHostsFile}. Or write each key into cluster.yaml as \`host_key\`.`;
  return {
    refusal: { code: 'E_HOST_KEY_UNKNOWN', host: null, step: null, message, hint },
    warnings: [],
  };
}

/** A key that the base lacks too must not block a change of something else. */
function serversNewlyWithoutKey({ before, head, keys }: ChangeWithKeys): string[] {
  const missing = untrustedHostNames(head, parseKnownHosts(keys.after));
  if (missing.length === 0 || before === null) return missing;

  const missingAtBase = new Set(untrustedHostNames(before, parseKnownHosts(keys.before)));
  return missing.filter(name => !missingAtBase.has(name));
}

/** A cluster that has never had a key in the repository is not set up yet, or its deploys find the keys elsewhere. */
function isManagedWithoutKeys({ before, head, keys }: ChangeWithKeys): boolean {
  if (hasHostKeys(head, keys.after)) return false;
  return before === null ? isSampleCluster(head) : !hasHostKeys(before, keys.before);
}

const WORKFLOWS_FOLDER = '.github/workflows';

/** Returns a workflow that writes a known_hosts file, as from a secret, or that passes another file than the review has. */
function workflowWithOwnKeys(knownHostsFile: string): string | undefined {
  const names = existsSync(WORKFLOWS_FOLDER) ? readdirSync(WORKFLOWS_FOLDER) : [];
  const handlesKeys = (line: string): boolean =>
    /^[^#]*known[-_]hosts/i.test(line) &&
    /^\s*known-hosts:\s*["']?([^\s"']+)/.exec(line)?.[1] !== knownHostsFile;
  return names
    .filter(name => /\.ya?ml$/.test(name))
    .find(name => readFileSync(join(WORKFLOWS_FOLDER, name), 'utf8').split('\n').some(handlesKeys));
}
