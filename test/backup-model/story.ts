import type { Command, Step, Trouble } from './steps.ts';

/** Returns a command as a person would type it. @param from the name of the backup that it names */
export function commandText(
  { kind, what, databases, dryRun }: Command,
  from: string | undefined,
): string {
  const words = {
    backup: 'backup',
    prove: 'backup --prove',
    restore: `restore ${what}`,
    swap: `restore ${what} --swap`,
  };
  return [
    words[kind],
    ...(from === undefined ? [] : [`--from ${from}`]),
    ...(databases === undefined ? [] : [`--databases ${databases.join()}`]),
    ...(dryRun === true ? ['--dry-run'] : []),
  ].join(' ');
}

/** Returns a step or a trouble as its values, such as `truncate shop.orders`. */
export const plainText = (step: Step | Trouble): string => Object.values(step).join(' ');

export const indented = (text: string): string => text.trimEnd().replaceAll(/^/gm, '    ');
