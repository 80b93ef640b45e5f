/* Limits that refuse a file before the rules read it, which would take minutes and gigabytes for such a file. */

import { abbreviateList } from '../base/message-text.ts';
import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import { isSupportedName } from '../releases/setting-table.ts';
import { schemaKeys } from '../schema/keys.ts';
import { EXPANSION_LIMIT_TEXT, isWithinExpansionLimit, sizeOfNode } from '../source/expansion.ts';
import { childNode, FILE_START, listItems, type Span, type YamlNode } from '../source/node.ts';

export const MAX_MACHINES = 1000;

/** With more errors than this, a file is not a cluster.yaml with mistakes, but something else. */
const MAX_ERRORS = 1000;

/** How many of so many errors are shown. */
const SHOWN_ERRORS = 20;

/** Refuses a file that is too large in machines, in what they inherit, or in unknown keys. */
export function checkLimits(root: YamlNode): ClusterYamlFinding[] {
  return [checkMachineCount, checkExpandedDefaults, checkUnknownKeyCount]
    .flatMap(check => check(root))
    .slice(0, 1);
}

function checkMachineCount(root: YamlNode): ClusterYamlFinding[] {
  const hosts = listItems(childNode(root, 'hosts'));
  const firstTooMany = hosts[MAX_MACHINES];
  if (firstTooMany === undefined) return [];

  return [
    {
      code: 'E_FILE_SIZE',
      at: firstTooMany.at,
      message: `\`hosts\` has ${hosts.length} machines, but a cluster may have at most ${MAX_MACHINES}.`,
      hint: 'Divide them among several clusters.',
    },
  ];
}

/** Refuses `defaults` that are too large to be copied to every machine, as aliases can be. */
function checkExpandedDefaults(root: YamlNode): ClusterYamlFinding[] {
  const defaults = childNode(root, 'defaults');
  const machines = listItems(childNode(root, 'hosts')).length;
  if (defaults === undefined || isWithinExpansionLimit(sizeOfNode(defaults), machines)) return [];

  return [
    {
      code: 'E_FILE_SIZE',
      at: defaults.at,
      message: `For ${machines} machines, \`defaults\` expands to ${EXPANSION_LIMIT_TEXT}.`,
      hint: 'Put large files on the machines, and write their paths.',
    },
  ];
}

/** Mappings whose keys the user chooses. */
const HAS_FREE_NAMES = /^(accounts|extra_hosts)$|_(env|files|secrets)$/;

/** Refuses a file with too many different unknown keys, for each of which the rules would search a similar one. */
function checkUnknownKeyCount(root: YamlNode): ClusterYamlFinding[] {
  const ownKeys = new Set(schemaKeys().map(({ path }) => path.replace(/.*\./, '')));
  const isKnown = (name: string): boolean =>
    ownKeys.has(name) ||
    (['fe', 'be', 'variable'] as const).some(owner => isSupportedName(owner, name));

  const placesByName = new Map<string, Span>();
  const collect = (node: YamlNode): void => {
    for (const item of listItems(node)) collect(item);
    for (const [name, { key, value }] of node.kind === 'map' ? node.entries : []) {
      if (!isKnown(name) && !placesByName.has(name)) placesByName.set(name, key);
      if (!HAS_FREE_NAMES.test(name)) collect(value);
    }
  };
  collect(root);
  if (placesByName.size <= MAX_ERRORS) return [];

  const [at = FILE_START] = placesByName.values();
  const names = abbreviateList(
    [...placesByName.keys()].map(name => `\`${name.slice(0, 40)}\``),
    3,
  );
  const message = `The file has ${placesByName.size} different keys that neither cluster.yaml nor StarRocks knows: ${names}.`;
  return [
    {
      code: 'E_FILE_SIZE',
      at,
      message,
      hint: 'Check whether another file was pasted into this one.',
    },
  ];
}

/** Returns the findings, or of too many errors the first ones and their number. */
export function withinErrorLimit(
  findings: readonly ClusterYamlFinding[],
): readonly ClusterYamlFinding[] {
  const errors = findings.filter(({ code }) => code.startsWith('E_'));
  if (errors.length <= MAX_ERRORS) return findings;

  const inOrder = errors.toSorted((a, b) => a.at.start - b.at.start);
  const summary: ClusterYamlFinding = {
    code: 'E_FILE_SIZE',
    at: inOrder[SHOWN_ERRORS]?.at ?? FILE_START,
    message: `The file has more than ${MAX_ERRORS} errors, and those from here on are not shown.`,
    hint: 'Fix the first ones, which the others may repeat, and compile again.',
  };
  return [...inOrder.slice(0, SHOWN_ERRORS), summary];
}
