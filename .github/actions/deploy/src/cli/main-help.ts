/** The text of `starrocks-ha --help`. */
import type { Command, Help } from 'commander';
import type { CommandDefinition, CommandGroup } from './command.ts';

/** In the order in which people need them. The help describes only these commands, and names the others. */
const EVERYDAY_COMMANDS: readonly string[] = [
  'init',
  'compile',
  'review',
  'plan',
  'deploy',
  'status',
  'logs',
  'history',
  'sql',
  'backup',
  'restore',
];

const GROUP_HEADINGS: ReadonlyMap<CommandGroup, string> = new Map([
  ['describe', 'Describe a cluster'],
  ['deploy', 'Prepare a deploy'],
  ['look', 'Look at it'],
  ['data', 'Keep its data safe'],
  ['byHand', 'Do one thing by hand'],
  ['program', 'This program'],
]);

type Row = readonly [term: string, text: string];

export function mainHelp(
  program: Command,
  help: Help,
  definitions: readonly CommandDefinition[],
): string {
  const everyday = EVERYDAY_COMMANDS.flatMap(wanted =>
    definitions.filter(({ name }) => name === wanted),
  );
  const others = Map.groupBy(
    definitions.filter(definition => !everyday.includes(definition)),
    ({ group }) => group,
  );

  const section = (heading: string, rows: readonly Row[]): string => {
    const width = Math.max(...rows.map(([term]) => term.length));
    const lines = rows.map(([term, text]) => help.formatItem(term, width, text, help));
    return [heading, ...lines].join('\n');
  };
  const sections = [
    `Usage: ${program.name()} COMMAND [options]`,
    help.boxWrap(program.description(), help.helpWidth ?? 80),
    section(
      'The first day, and an ordinary week:',
      everyday.map(({ name, summary }) => [name, summary]),
    ),
    section(
      'Rarer commands:',
      [...GROUP_HEADINGS].flatMap(([group, heading]): Row[] => {
        const names = others.get(group)?.map(({ name }) => name);
        return names === undefined ? [] : [[heading, names.join(', ')]];
      }),
    ),
    `\`${program.name()} help COMMAND\` describes a command and its options.\n\`${program.name()} --version\` prints the version.`,
  ];
  return `${sections.join('\n\n')}\n`;
}
