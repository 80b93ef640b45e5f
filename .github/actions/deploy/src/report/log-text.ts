/**
 * Makes text safe for a workflow's log. The runner executes `##[…]` anywhere in a line and `::…::` at its start, and
 * `##[stop-commands]` in an error message would silence every later annotation.
 */
export const escapeWorkflowCommands = (text: string): string =>
  text.replaceAll('##[', '# #[').replace(/^(\s*):(?=:)/gm, '$1: ');
