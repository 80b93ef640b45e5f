import type { SourceFinding } from '../diagnostics/finding.ts';
import { yamlTokens } from './tokens.ts';

const MAX_DEPTH = 32;
const MAX_INDENT = 128;

/**
 * Refuses nesting that no cluster.yaml needs, because a file of a million brackets would exhaust the parser's stack.
 */
export function checkNestingDepth(text: string): SourceFinding[] {
  let lineStart = true;
  let flow = 0;
  let block = 0;
  /** The indentation of the current line; 0 after its first token. */
  let indent = 0;
  for (const { token, offset } of yamlTokens(text)) {
    if (token === '[' || token === '{') flow += 1;
    else if (token === ']' || token === '}') flow = Math.max(flow - 1, 0);
    else if (token === '-' || token === '?') block += 1;
    // Wide indentation is harmless before a comment or a line end: terminals pad their lines.
    const isBlank = /^( +|#.*|\r?\n)$/.test(token);
    if (flow + block > MAX_DEPTH || (indent > MAX_INDENT && !isBlank)) return [tooDeep(offset - indent)];
    indent = lineStart && /^ +$/.test(token) ? token.length : 0;
    lineStart = token === '\n' || token === '\r\n';
    if (lineStart) block = 0;
  }
  return [];
}

function tooDeep(offset: number): SourceFinding {
  return {
    code: 'E_YAML_DEPTH',
    at: { start: offset, end: offset + 1 },
    message: 'The nesting is deeper here than cluster.yaml allows.',
    hint: 'Check whether a bracket or a quote is missing: the deepest value that is allowed is a folder of a BE instance of a host.',
  };
}
