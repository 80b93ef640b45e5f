/**
 * Removes comments, empty lines and indentation from a shell script. Some SSH servers accept no command above 35000
 * bytes, and a session sends two scripts in one. So no text in a script may need the blanks at the beginning of a line.
 */
export const minifyScript = (text: string): string => text.replace(/^[ \t]*(#.*)?\n/gm, '').replace(/^[ \t]+/gm, '');
