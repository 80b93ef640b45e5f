import type { TextEdit } from './edit.ts';
import { yamlTokens } from './tokens.ts';

/** Values that YAML would cut short between braces: `0,1`, `0-7,16-23`, `${S3_KEY}` and `${{ secrets.S3_KEY }}`. */
const SPLIT_IN_FLOW_STYLE =
  /(?<=: +)(?:\d+(?:-\d+)?(?:, *\d+(?:-\d+)?)+|\$\{\{ *[\w.]+ *\}\}|\$\{\w+\}[\w./-]*)(?= *(?:[,}]|\r?\n| #))/g;

/** Returns edits that quote such values, so that they mean the same between braces as on a line of their own. */
export function quoteFlowValues(text: string): TextEdit[] {
  const values = new Map([...text.matchAll(SPLIT_IN_FLOW_STYLE)].map(({ 0: value, index }) => [index, value]));
  // Most files have none at all.
  if (values.size === 0) return [];
  return [...yamlTokens(text)].flatMap(({ token, offset, inScalar }) => {
    const value = values.get(offset);
    if (value === undefined || !inScalar || token.length >= value.length) return [];
    return [{ from: offset, to: offset + value.length, text: `"${value}"` }];
  });
}
