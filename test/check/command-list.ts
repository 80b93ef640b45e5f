/**
 * Writes the list of all commands from the files in cli/commands. It is a program of its own that imports no command,
 * because the rest of `npm run docs` imports that list, which does not compile once a command is deleted.
 */
import { readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

export const COMMAND_LIST = '.github/actions/deploy/src/cli/command-list.ts';

const FOLDER = join(dirname(COMMAND_LIST), 'commands');

const exportedCommands = (file: string): string[] =>
  readFileSync(join(FOLDER, file), 'utf8').match(/(?<=^export const )[A-Z_]+_COMMAND\b/gm) ?? [];

/** Returns the list with exactly the commands that exist. They keep their order, and new ones come last. */
export function withAllCommands(list: string): string {
  const files = readdirSync(FOLDER)
    .toSorted()
    .map(file => ({ file, names: exportedCommands(file).toSorted() }))
    .filter(({ names }) => names.length > 0);
  const existing = files.flatMap(({ names }) => names);
  const listed = list.slice(list.indexOf('export const COMMANDS')).match(/\w+_COMMAND\b/g) ?? [];
  const ordered = new Set([...listed.filter(name => existing.includes(name)), ...existing]);
  return `// \`npm run docs\` writes this file. It keeps the order of the list, so move a line to move a command.
import type { CommandDefinition } from './command.ts';
${files.map(({ file, names }) => importLine(names, `./commands/${file}`)).join('\n')}

/** In the order of \`--help\`, of package.json and of the manual. */
export const COMMANDS: readonly CommandDefinition[] = [
${onePerLine([...ordered])}
];
`;
}

const onePerLine = (names: readonly string[]): string => names.map(name => `  ${name},`).join('\n');

/** Breaks the line where the formatter would. */
function importLine(names: readonly string[], path: string): string {
  const line = `import { ${names.join(', ')} } from '${path}';`;
  return line.length <= 100 ? line : `import {\n${onePerLine(names)}\n} from '${path}';`;
}

if (process.argv[1] === fileURLToPath(import.meta.url))
  writeFileSync(COMMAND_LIST, withAllCommands(readFileSync(COMMAND_LIST, 'utf8')));
