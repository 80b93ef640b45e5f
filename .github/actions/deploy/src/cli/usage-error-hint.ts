import type { Command } from 'commander';

/** Returns a line with the usual cause for those errors of the commander library that do not name it; else ''. */
export function usageErrorHint(error: string, program: Command): string {
  const [name, ...words] = program.args;
  const command = program.commands.find(one => one.name() === name);
  if (command === undefined) return '';
  const hasExtraWord = error.startsWith('error: too many arguments');
  if (givesValueToSwitch(hasExtraWord ? words.join(' ') : error, command))
    return 'A switch takes no value: write it alone, or leave it out.\n';
  if (!hasExtraWord) return '';
  if (words.some(word => /^(?!-)\p{Dash}/u.test(word))) return 'An option begins with two hyphens, not with a dash.\n';
  if (command.options.some(option => option.required && words.some(word => word.split('=')[0] === option.long)))
    return "Put a text with spaces in quotes, and only commas into an option's list.\n";
  return command.registeredArguments.length === 0
    ? ''
    : `Run \`${name}\` once for each, or put a name with spaces in quotes.\n`;
}

const givesValueToSwitch = (text: string, { options }: Command): boolean =>
  [...text.matchAll(/(--[\w-]+)[= ](?:true|false|yes|no|1|0)(?='| |$)/gi)].some(([, flag]) =>
    options.some(({ long, required, optional }) => long === flag && !required && !optional),
  );
