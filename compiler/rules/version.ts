import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import { findReleaseSeries, isAtLeast } from '../releases/compare.ts';
import { OLDEST_TESTED_SERIES, RECOMMENDED_RELEASE, UNUSABLE_RELEASES } from '../releases/release-table.ts';
import { childNode, type YamlNode } from '../source/node.ts';
import type { Located } from '../source/span.ts';
import type { UnvalidatedCluster } from './draft.ts';

/**
 * Returns a release to suggest for an invalid version: the newest patch of the same minor version, because another
 * minor version would be an unwanted upgrade. Falls back to the recommended release.
 */
function releaseLike(text: string): string {
  const [, major, minor] = /(\d+)\.(\d+)/.exec(text) ?? [];
  return findReleaseSeries(`${Number(major)}.${Number(minor)}`)?.newest ?? RECOMMENDED_RELEASE;
}

/** Returns the version as it was written if YAML has read it as a number, as it does `4.0`. */
function asNumber(root: YamlNode): Located<string> | undefined {
  const node = childNode(childNode(root, 'starrocks'), 'version');
  return node?.kind === 'scalar' && typeof node.value === 'number' ? { value: node.source, at: node.at } : undefined;
}

export function checkVersion({ root, starrocks }: UnvalidatedCluster): ClusterYamlFinding[] {
  const version = starrocks.version ?? asNumber(root);
  if (version === undefined) return [];
  const { value, at } = version;
  if (/latest/i.test(value)) {
    return [
      {
        code: 'E_VERSION',
        at,
        message: `\`${value}\` is a new release every month, so nodes would upgrade unplanned.`,
        hint: `Write the exact release, for example \`${releaseLike(value)}\`.`,
      },
    ];
  }
  const match = /^v?(\d+)\.(\d+)\.(\d+)(-rc\d+)?$/.exec(value);
  const meant = value.replace(/^v/, '').replaceAll(/(?<=^|\.)0+(?=\d)/g, '');
  if (match === null || value !== meant) {
    const hint = match === null ? `Write three numbers, for example \`${releaseLike(value)}\`.` : `Write \`${meant}\`.`;
    return [{ code: 'E_VERSION', at, message: `\`${value}\` is not a StarRocks version.`, hint }];
  }
  const unusable = UNUSABLE_RELEASES.get(value);
  if (unusable !== undefined) {
    return [
      {
        code: 'E_VERSION_WITHDRAWN',
        at,
        message: `StarRocks ${value} ${unusable.why}.`,
        hint: `Write \`${unusable.instead}\` or a later one.`,
      },
    ];
  }
  if (isAtLeast(value, `${OLDEST_TESTED_SERIES}.0`)) return [];
  return [
    {
      code: 'W_VERSION_UNTRIED',
      at,
      message: `StarRocks ${value} is older than ${OLDEST_TESTED_SERIES}, the oldest tested release.`,
      hint: `Use \`${RECOMMENDED_RELEASE}\` for a new cluster.`,
    },
  ];
}
