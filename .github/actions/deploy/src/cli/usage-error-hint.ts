import type { Command } from 'commander';
import { quoteCommand } from '#compiler/base/command-text.ts';
import { parseIpAddress } from '#compiler/forms/address.ts';

/** People look for these commands, but StarRocks' release changes through cluster.yaml. */
const RELEASE_CHANGE_WORDS: ReadonlySet<string> = new Set(['upgrade', 'downgrade', 'rollback']);

/** Returns an error of the commander library, followed by its usual cause if the library does not name that. */
export function withUsageHint(error: string, program: Command): string {
  if (!RELEASE_CHANGE_WORDS.has(program.args[0] ?? ''))
    return error + usageErrorHint(error, program);

  // The library's next line suggests commands with similar names, which do something else.
  const [firstLine] = error.split('\n');
  return `${firstLine}\nTo change the StarRocks release, set \`starrocks.version\` in cluster.yaml,\nthen run ${quoteCommand('deploy')}.\n`;
}

function usageErrorHint(error: string, program: Command): string {
  const [name, ...words] = program.args;
  const command = program.commands.find(candidate => candidate.name() === name);
  if (command === undefined) return '';

  const hasExtraWord = error.startsWith('error: too many arguments');
  if (givesValueToSwitch(hasExtraWord ? words.join(' ') : error, command))
    return 'A switch takes no value: write it alone, or leave it out.\n';
  if (!hasExtraWord) return '';

  if (words.some(word => /^(?!-)\p{Dash}/u.test(word)))
    return 'An option begins with two hyphens, not with a dash.\n';

  if (meansMachines(words, command)) {
    const addresses = command.args.every(isIpAddress) ? command.args.join(',') : 'ADDRESS';
    return `To choose machines, write \`${name} --hosts ${addresses}\`.\n`;
  }

  const hasOptionWithValue = command.options.some(
    option => option.required && words.some(word => word.split('=')[0] === option.long),
  );
  if (hasOptionWithValue)
    return "Put a text with spaces in quotes, and only commas into an option's list.\n";
  return command.registeredArguments.length === 0
    ? ''
    : `Run \`${name}\` once for each, or put a name with spaces in quotes.\n`;
}

/** A word right after the verb cannot be the rest of an option's value. Elsewhere, only an IP address is clear enough. */
function meansMachines(words: readonly string[], { options, args }: Command): boolean {
  const takesHosts = options.some(({ long, hidden }) => long === '--hosts' && !hidden);
  const hasHosts = words.some(word => word.split('=')[0] === '--hosts');
  return takesHosts && !hasHosts && (words[0] === args[0] || args.every(isIpAddress));
}

const isIpAddress = (word: string): boolean =>
  word.split(',').every(part => parseIpAddress(part) !== undefined);

const givesValueToSwitch = (text: string, { options }: Command): boolean =>
  [...text.matchAll(/(--[\w-]+)[= ](?:true|false|yes|no|1|0)(?='| |$)/gi)].some(([, flag]) =>
    options.some(({ long, required, optional }) => long === flag && !required && !optional),
  );
