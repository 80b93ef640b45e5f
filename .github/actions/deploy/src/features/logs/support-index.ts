import { formatBytes } from '#compiler/base/byte-size.ts';
import { escapeControlCharacters } from '../../base/safe-text/visible.ts';
import { VERSION } from '../../base/version.ts';
import { addressRangeText } from '../../report/addresses.ts';
import type { RunReport } from '../../report/run-report.ts';
import { mysqlTable, wrapText, wrapWithHangingIndent } from '../../report/terminal-text.ts';

export interface CollectedFile {
  /** Its path in the folder, such as `10.0.0.1/starrocks-fe/fe.log`. */
  readonly name: string;
  readonly kind: 'log' | 'other';
  /** 0 if no file was written. */
  readonly bytes: number;
  /** One clause for each part that was cut or could not be read. */
  readonly gaps: readonly string[];
}

export const SUPPORT_INDEX_HEADING = 'Files for StarRocks support, collected by starrocks-ha';

export const USER_DATA_WARNING =
  "Passwords and keys are masked where they were recognised. Queries and errors in the logs can hold other secrets, and your users' own data. Read the files before you send them.";

const NEVER_COLLECTED =
  'Not collected: core dumps, stacks of running processes, query dumps, and the conf files of adopted containers. Files that this index does not list are not from this collection.';

export const gapLines = (files: readonly CollectedFile[]): string[] =>
  files.flatMap(({ name, gaps }) => gaps.map(gap => escapeControlCharacters(`${name}: ${gap}`)));

/** @param scope one sentence that says which lines were chosen */
export function renderSupportIndex(scope: string, files: readonly CollectedFile[]): string {
  const gaps = gapLines(files);
  const filesByName = Map.groupBy(
    files.filter(({ bytes }) => bytes > 0),
    ({ name }) => name.replace(/^[^/]*\//, 'HOST/'),
  );
  const contents = [...filesByName].flatMap(([name, sameNamedFiles]) => {
    const hosts = sameNamedFiles.flatMap(file => file.name.match(/^[^/]*(?=\/)/) ?? []);
    const size = formatBytes(sameNamedFiles.reduce((sum, { bytes }) => sum + bytes, 0));
    return wrapWithHangingIndent(
      `${size.padStart(9)}  `,
      hosts.length === 0 ? name : `${name} of ${addressRangeText(hosts)}`,
    );
  });

  const paragraphs = [
    [`${SUPPORT_INDEX_HEADING} ${VERSION}`],
    wrapText(`${scope} Each log includes its rotated files, oldest first. ${USER_DATA_WARNING}`, 0),
    contents,
    gaps.length === 0
      ? ['Nothing was cut, and every file could be read.']
      : ['Cut or not read:', ...gaps.map(gap => `  ${gap}`)],
    wrapText(NEVER_COLLECTED, 0),
  ];
  return `${paragraphs.map(lines => lines.join('\n')).join('\n\n')}\n`;
}

/** @param rows null if the cluster was not asked */
export function renderVersions(
  declared: string,
  rows: Pick<RunReport, 'frontends' | 'backends' | 'compute_nodes'> | null,
): string {
  const nodes = Object.entries({
    FE: rows?.frontends,
    BE: rows?.backends,
    CN: rows?.compute_nodes,
  }).flatMap(([Node, rowsOfKind = []]) =>
    rowsOfKind.map(({ IP = '', Version = '' }) => ({ Node, IP, Version })),
  );
  const table = mysqlTable(nodes) || 'No FE has told which versions run.';
  return `starrocks-ha ${VERSION}\nStarRocks in cluster.yaml: ${declared}\n${table}\n`;
}
