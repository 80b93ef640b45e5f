/**
 * Removes comments, empty lines, indentation and the spaces around `&&`, `||` and keywords from a shell script, because
 * some SSH servers refuse a command above 35000 bytes. They are removed inside strings and here-documents too, so no
 * script may rely on them.
 */
export const minifyScript = (text: string): string =>
  text
    .replace(/^[ \t]*(#.*)?\n/gm, '')
    .replace(/^[ \t]+/gm, '')
    .replace(/\(\) \{( # .*)?/g, '(){')
    .replace(/; (?=(then|else|elif|fi|do|done|esac)\b|\})/g, ';')
    .replace(/ (&&|\|\|) /g, '$1');
