import type { SourceFinding } from '../diagnostics/finding.ts';

interface PasteArtifact {
  readonly line: RegExp;
  readonly message: string;
  readonly hint: string;
}

/** Lines that git, Markdown or a shell leave in a pasted text. No cluster.yaml has them. */
const PASTE_ARTIFACTS: readonly PasteArtifact[] = [
  {
    line: /^\s*(<{7}|\|{7}|={7}|>{7})(\s.*)?$/,
    message: 'The file has an unresolved merge conflict: git wrote this line, and both versions follow below it.',
    hint: 'Keep the lines that you want, and delete the marks',
  },
  {
    line: /^\s*(`{3,}|~{3,}).*$/,
    message: 'This line is the fence around a block of code in Markdown, not YAML.',
    hint: 'Delete the fence',
  },
  {
    line: /^(diff --git .*|@@ .* @@.*|(---|\+\+\+) [ab]\/.*)$/,
    message: 'This line belongs to a diff, not to the file itself.',
    hint: 'Paste the file, or apply the diff with `git apply`; its marks are',
  },
  {
    line: /^(\$ )?cat >.*<<.*$|^EOF$/,
    message: 'This line belongs to the shell command that writes the file, not to the file itself.',
    hint: 'Delete it',
  },
  {
    // `root@db-1:~# cat cluster.yaml`, `[root@db-1 ~]$`, `$ cat cluster.yaml`, `PS C:\\ops> type cluster.yaml`
    line: /^(\[?[\w.-]+@[\w.-]+[^#$%>]*[#$%>]( .*)?|[$%] .*|(PS )?[A-Z]:\\[^>]*>.*)$/,
    message: 'This line is the prompt of a terminal, not a part of the file.',
    hint: 'Delete it',
  },
  {
    // The title that a chat, a web page, `head` or `bat` shows above a file.
    line: /^((==> |File: )?[\w./~-]+\.ya?ml( <==)?:?|ya?ml|Copy( code)?)$/,
    message: 'This line is a title above the file, not a part of it.',
    hint: 'Delete it',
  },
];

const lineNumber = /^\s*(\d+)(?:[:|.]|\s|$)/;

/** Finds the line numbers that an editor, `cat -n` or `grep -n` shows before each line. */
function numberedLines(lines: readonly string[]): SourceFinding[] {
  const numbers = lines.flatMap(line => (line.trim() === '' ? [] : [Number(lineNumber.exec(line)?.[1])]));
  const [first = Number.NaN] = numbers;
  const isCounted = numbers.every((number, index) => number > (numbers[index - 1] ?? first - 1));
  if (numbers.length < 2 || !isCounted) return [];
  return [
    {
      code: 'E_FILE_PASTED',
      at: { start: 0, end: lines[0]?.length ?? 1 },
      message: 'Each line begins with its number: the line numbers were copied too.',
      hint: "Copy the text without them, or remove them with `sed -Ei 's/^ *[0-9]+[:|.[:space:]]?//'` and the name of the file.",
    },
  ];
}

/**
 * Reports lines that were pasted along with the file: one finding for each kind, which points to the first such line
 * and lists the others.
 */
export function checkPasteArtifacts(text: string): SourceFinding[] {
  const lines = text.split(/\r?\n/);
  const numbered = numberedLines(lines);
  if (numbered.length > 0) return numbered;
  return PASTE_ARTIFACTS.flatMap(({ line, message, hint }): SourceFinding[] => {
    const numbers = lines.flatMap((content, index) => (line.test(content) ? [index + 1] : []));
    const [first] = numbers;
    if (first === undefined) return [];
    const start = offsetOf(text, first);
    const shown = numbers.slice(0, 12).join(', ');
    const where = `${numbers.length === 1 ? 'line' : 'lines'} ${shown}${numbers.length > 12 ? ' …' : ''}`;
    return [
      {
        code: 'E_FILE_PASTED',
        at: { start, end: start + (lines[first - 1]?.length ?? 1) },
        message,
        hint: `${hint} (${where}).`,
      },
    ];
  });
}

function offsetOf(text: string, line: number): number {
  let offset = 0;
  for (let passed = 1; passed < line; passed += 1) offset = text.indexOf('\n', offset) + 1;
  return offset;
}
