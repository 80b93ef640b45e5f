/** The earlier releases of this program: their commits, and the workflows that they gave to users. */

import { createHash } from 'node:crypto';
import earlier from './earlier-releases.json' with { type: 'json' };

export const EARLIER_RELEASE_COMMITS: readonly string[] = Object.values(earlier.releases);

const DIGESTS_BY_WORKFLOW: Readonly<Record<string, readonly string[]>> = earlier.workflows;

/** Must match the digests that `.ci/earlier-releases.mjs` writes. Line endings do not count, because git may convert them. */
const digestOf = (text: string): string =>
  createHash('sha256').update(text.replaceAll('\r\n', '\n')).digest('base64url').slice(0, 22);

/** Whether a workflow is exactly as one of the earlier releases had it. */
export const isAsReleased = (path: string, text: string): boolean =>
  DIGESTS_BY_WORKFLOW[path]?.includes(digestOf(text)) === true;
