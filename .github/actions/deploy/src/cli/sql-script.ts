import { encodingOf } from '#compiler/source/decode.ts';
import { lineNumberAt } from '#compiler/source/span.ts';
import { DeployError } from '../error.ts';
import { findUnclosedPart, splitStatements, type TypedStatement } from '../starrocks/split-statements.ts';

/** The replacement character, which a decoder writes for invalid bytes. */
const LOST = '\ufffd';

/**
 * Reads a whole script before its first statement is sent. The last statement needs no semicolon.
 * @param script the bytes of standard input, or the words of the command line
 * @throws DeployError E_SQL_SCRIPT if characters would be lost, or if a quote, a comment or a `$$` body has no end
 */
export function parseSqlScript(script: Uint8Array | string): readonly TypedStatement[] {
  const text = `${typeof script === 'string' ? checkedWords(script) : decoded(script)}\n;`;
  const { statements, rest } = splitStatements(text);
  if (rest === '') return statements;
  const { sign, index } = findUnclosedPart(rest);
  const line = lineNumberAt(text, text.length - rest.length + index);
  throw refused(`The ${sign} in line ${line} is never closed.`, 'Close it, or look for one too many above it.');
}

/** Node has decoded the command line already, so only the trace of a wrong byte is left. */
function checkedWords(words: string): string {
  if (!words.includes(LOST)) return words;
  throw refused(
    'The statement on the command line is not UTF-8.',
    'Set the terminal to UTF-8, or give the statement as standard input.',
  );
}

function decoded(bytes: Uint8Array): string {
  const encoding = encodingOf(bytes);
  try {
    return new TextDecoder(encoding, { fatal: true }).decode(bytes);
  } catch {
    const text = new TextDecoder(encoding).decode(bytes);
    throw refused(
      `Line ${lineNumberAt(text, text.indexOf(LOST))} of the script is not ${encoding.toUpperCase()}.`,
      'Convert the script to UTF-8, for example with `iconv -f GBK -t UTF-8`.',
    );
  }
}

const refused = (message: string, hint: string): DeployError =>
  new DeployError({ code: 'E_SQL_SCRIPT', message: `${message} Nothing was sent.`, hint });
