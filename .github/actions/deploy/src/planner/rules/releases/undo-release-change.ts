import { isDeepStrictEqual } from 'node:util';
import { phrase, type RemedyPhrase, revertKey, worded } from '#compiler/base/way-out.ts';
import type { Canary } from '#compiler/contract/cluster-json.ts';
import { compareReleases } from '#compiler/releases/release-table.ts';
import { runningCanary } from '../../world/canary/canary.ts';
import type { ClusterView } from '../../world/cluster-view.ts';
import { setRelease } from '../../world/releases/metadata-writer.ts';
import { versionBeingReplaced } from './release-turns.ts';

export const DELETE_CANARY = revertKey('starrocks.canary', 'delete `starrocks.canary`');

function setCanary({ version, hosts }: Canary): RemedyPhrase {
  const value = `{ version: ${version}, hosts: [${hosts.join(', ')}] }`;
  return worded(
    { edit: 'set', key: 'starrocks.canary', value },
    `set \`starrocks.canary\` to \`${value}\``,
  );
}

/** Returns the edits of cluster.yaml after which the nodes keep the releases that they run. */
export function undoReleaseChange(view: ClusterView): RemedyPhrase {
  const version = versionBeingReplaced(view) ?? view.desired.version;
  const running = runningCanary(view);
  const canary = running !== null && compareReleases(running.version, version) > 0 ? running : null;
  if (isDeepStrictEqual(canary, view.desired.canary ?? null)) return setRelease(version);

  const canaryEdit = canary === null ? DELETE_CANARY : setCanary(canary);
  return version === view.desired.version
    ? canaryEdit
    : phrase`${setRelease(version)}, ${canaryEdit}`;
}
