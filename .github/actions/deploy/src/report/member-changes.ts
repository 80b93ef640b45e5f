import { plural } from '#compiler/base/message-text.ts';
import type { ExpectedMemberChanges, MemberChange } from '../planner/world/nodes/member-rows.ts';
import { addressRangeText } from './addresses.ts';
import {
  EMPTY_PAGE_SECTION,
  escapeMarkdown,
  markdownHeader,
  markdownRow,
  type PageSection,
} from './markdown.ts';

/** Returns the changes of SHOW FRONTENDS and SHOW BACKENDS as a table. */
export function memberChangesTable(rows: ExpectedMemberChanges | null): PageSection {
  if (rows === null || rows.changes.length === 0) return EMPTY_PAGE_SECTION;

  return {
    cutPriority: 5,
    nounForLines: 'rows',
    linesBefore: [
      `<details><summary>Rows of SHOW FRONTENDS and SHOW BACKENDS: ${rows.changes.length} change</summary>`,
      '',
      ...markdownHeader(['Row', 'Before', 'After']),
    ],
    body: groupRows(rows.changes).map(({ nodeNames, before, after }) =>
      markdownRow([
        escapeMarkdown(nodeNames),
        escapeMarkdown(before ?? '—'),
        escapeMarkdown(after ?? '—'),
      ]),
    ),
    linesAfter: ['', unchangedNodeCountSentence(rows), '', '</details>', ''],
  };
}

type RowGroup = Pick<MemberChange, 'before' | 'after'> & { readonly nodeNames: string };

/** Groups rows of the same kind and port that change in the same way: `BE 10.0.0.1–30, port 9050`. */
function groupRows(changes: readonly MemberChange[]): RowGroup[] {
  const parsed = changes.map(change => {
    const [, kind = change.row, host = '', port] = ROW_NAME.exec(change.row) ?? [];
    return { ...change, kind, host, port };
  });

  const groups = Map.groupBy(parsed, ({ kind, port, before, after }) =>
    JSON.stringify([kind, port, before, after]),
  );
  return [...groups.values()].map(group => {
    const [{ row: name, kind, port, before, after }] = group;
    const hosts = group.map(({ host }) => host);
    return {
      nodeNames: hosts.length < 2 ? name : `${kind} ${addressRangeText(hosts)}, port ${port}`,
      before,
      after,
    };
  });
}

/** Matches the name of a node, such as `BE 10.0.0.1:9050` or `BE [fd00::1]:9050`: its kind, host and port. */
const ROW_NAME = /^(FE|BE|compute node) \[?(.+?)\]?:(\d+)$/;

export function unchangedNodeCountSentence({ changes, unchanged }: ExpectedMemberChanges): string {
  if (changes.length === 0)
    return `All ${plural(unchanged, 'row')} stay as they are: a restart does not change them.`;
  if (unchanged === 0) return 'There are no other rows.';
  return `${plural(unchanged, 'row')} ${unchanged === 1 ? 'stays' : 'stay'} as before.`;
}
