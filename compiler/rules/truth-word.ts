/** Returns what a word such as `yes` or `off` meant in YAML 1.1, or undefined for any other text. */
export function parseBooleanWord(text: string): boolean | undefined {
  if (/^(yes|on|y|true)$/i.test(text)) return true;
  return /^(no|off|n|false)$/i.test(text) ? false : undefined;
}
