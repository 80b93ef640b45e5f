import type { ClusterJson } from '#compiler/contract/cluster-json.ts';

/** generated/ before and after a change. */
export interface BaseAndHead {
  /** null if there is no cluster yet. */
  readonly base: ClusterJson | null;
  readonly head: ClusterJson;
  /** Content by path below generated/. */
  readonly baseFiles: ReadonlyMap<string, string>;
  readonly headFiles: ReadonlyMap<string, string>;
}
