/** Which release reads a line of cluster.yaml, and how far the table of settings may judge that line. */

import type { ClusterYamlFinding, MessageAndHint } from '../diagnostics/diagnostic.ts';
import type { ConfFile } from '../releases/known-settings.ts';
import { isRelease, RECOMMENDED_RELEASE } from '../releases/release-table.ts';
import { isTabledRelease, nearestTabledRelease } from '../releases/setting-table.ts';
import type { ConfLine } from '../schema/settings.ts';
import { canaryReleaseOn } from './canary.ts';
import type { UnvalidatedCluster } from './unvalidated-cluster.ts';

/** Other rules report a release that is missing or malformed. */
const usable = (release = ''): string => (isRelease(release) ? release : RECOMMENDED_RELEASE);

export const releaseOfCluster = ({ starrocks }: UnvalidatedCluster): string =>
  usable(starrocks.version?.value);

export interface ConfLineOfRelease extends ConfLine {
  readonly file: ConfFile;
  readonly release: string;
}

/** Returns each line of a conf file once for each release that reads it, however many hosts inherit it. */
export function confLinesByRelease(draft: UnvalidatedCluster): ConfLineOfRelease[] {
  const lines = new Map<string, ConfLineOfRelease>();

  for (const file of ['fe_conf', 'be_conf'] as const)
    for (const host of draft.hosts) {
      const canary = file === 'be_conf' ? canaryReleaseOn(host, draft) : undefined;
      const release = canary === undefined ? releaseOfCluster(draft) : usable(canary);
      for (const line of host[file])
        lines.set(`${file} ${release} ${line.key.start} ${line.name}`, { ...line, file, release });
    }

  return [...lines.values()];
}

/**
 * Reports a value that does not fit the type of its name. Any patch may change a type, so for a release that is not
 * tabled this is only a warning.
 */
export function wrongTypeFinding(
  problem: MessageAndHint & Pick<ClusterYamlFinding, 'at'>,
  release: string,
  warning: 'W_CONF_KEY' | 'W_VARIABLE',
): ClusterYamlFinding {
  if (isTabledRelease(release)) return { code: 'E_TYPE', ...problem };

  const doubt = `That holds for StarRocks ${nearestTabledRelease(release)}; starrocks-ha does not know ${release}.`;
  return { code: warning, ...problem, message: `${problem.message} ${doubt}` };
}
