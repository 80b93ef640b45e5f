import {
  type KnownOrUnknown,
  knownValue,
  unknownWithReason,
} from '#compiler/base/known-or-unknown.ts';
import { shellQuote } from '#compiler/base/shell-words.ts';
import type { BeNode, ClusterNode, FeNode } from '../../../planner/world/cluster-view.ts';
import { dataFoldersOf } from '../../../planner/world/nodes/placement.ts';
import type { ExecResult } from '../../ssh/connection.ts';

/** The tool of BDB JE that StarRocks ships. It prints the range of entries of each file of the journal. */
const PRINT_JOURNAL =
  'exec "${JAVA_HOME:+$JAVA_HOME/bin/}java" -jar /opt/starrocks/fe/lib/starrocks-bdb-je-*.jar DbPrintLog -h /journal -vd';

/** Returns the folders on the machine that the node's container uses for its data, or else the declared ones. */
const foldersInUse = ({ service, container }: ClusterNode): string[] =>
  dataFoldersOf(service).map(
    folder => container?.mount_sources_by_target[folder.container] ?? folder.host,
  );

/** Returns the command that reads an FE's journal, in a container of its own that can change nothing. */
export function journalEndCommand(node: FeNode): string {
  const image = node.container?.image ?? node.service.image;
  const volume = `${foldersInUse(node)[0]}/bdb:/journal:ro`;
  const options = ['--rm', '--network', 'none', '--entrypoint', 'sh', '--volume', volume];

  return ['docker', 'run', ...options, image, '-c', PRINT_JOURNAL].map(shellQuote).join(' ');
}

/** Prints the token by which the nodes of a cluster know each other. It is a secret, so no observation keeps it. */
export const clusterTokenCommand = (node: FeNode): string =>
  ['sed', '-n', 's/^token=//p', `${foldersInUse(node)[0]}/image/VERSION`].map(shellQuote).join(' ');

export const parseClusterToken = (result: ExecResult): KnownOrUnknown<string> =>
  result.exitCode === 0 && result.stdout.trim() !== ''
    ? knownValue(result.stdout.trim())
    : failureOf(result);

const failureOf = ({ exitCode, stderr }: ExecResult): KnownOrUnknown<never> =>
  unknownWithReason(stderr.trim().split('\n')[0]?.slice(0, 200) || `exit code ${exitCode}`);

/** Returns the number (VLSN) of the journal's last entry. */
export function parseJournalEnd(result: ExecResult): KnownOrUnknown<number> {
  // The tool prints on stderr, and groups the digits.
  const matches = [...`${result.stdout}\n${result.stderr}`.matchAll(/lastVLSN = (\d[\d,.]*)/g)];
  const ends = matches.map(([, end = '']) => Number(end.replace(/\D/g, '')));

  return result.exitCode === 0 && ends.length > 0
    ? knownValue(Math.max(...ends))
    : failureOf(result);
}

/** A BE keeps each tablet in `data/<shard>/<tablet>`. A lost disk has no such folder. */
const LIST_TABLETS =
  'for one; do [ ! -e "$one/data" ] || find "$one/data/" -ignore_readdir_race -mindepth 2 -maxdepth 2 -printf "%f\\n" || exit; done';

export const storedTabletsCommand = (node: BeNode): string =>
  ['sh', '-c', LIST_TABLETS, 'sh', ...foldersInUse(node)].map(shellQuote).join(' ');

export const parseStoredTablets = (result: ExecResult): KnownOrUnknown<readonly string[]> =>
  result.exitCode === 0 ? knownValue(result.stdout.match(/^\d+$/gm) ?? []) : failureOf(result);
