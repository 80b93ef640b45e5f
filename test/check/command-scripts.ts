/** The npm scripts of the commands: in package.json, in the repository of a cluster, and in the manual. */
import type { CommandGroup } from '#deploy/cli/command.ts';
import { COMMANDS } from '#deploy/cli/command-list.ts';
import { npmScriptsForCommands } from '#deploy/features/install/owner-files.ts';
import { code, table } from './markdown-table.ts';

export const SCRIPT_NAMES = 'compiler/base/script-names.json';

const names = COMMANDS.filter(({ npmScriptDocs }) => npmScriptDocs !== undefined).map(
  ({ name }) => name,
);

const json = (value: unknown): string => `${JSON.stringify(value, null, 2)}\n`;

export const scriptNamesText = (): string => json(names);

const FROM_SOURCES = 'node compiler/run.mjs .github/actions/deploy/src/main.ts';

/** Returns this project's package.json with a script for each command that wants one, and for no other command. */
export function withCommandScripts(text: string): string {
  const manifest: { readonly scripts: Readonly<Record<string, string>> } = JSON.parse(text);
  const others = Object.entries(manifest.scripts).filter(
    ([, script]) => !script.startsWith(FROM_SOURCES),
  );
  const taken = others.filter(([name]) => names.includes(name)).map(([name]) => name);
  if (taken.length > 0)
    throw new Error(
      `package.json uses the name of a command for another script: ${taken.join(', ')}`,
    );
  return json({
    ...manifest,
    scripts: { ...npmScriptsForCommands(FROM_SOURCES, names), ...Object.fromEntries(others) },
  });
}

const rowsOf = (group: CommandGroup): string[][] =>
  COMMANDS.filter(command => command.group === group).flatMap(({ name, npmScriptDocs = [] }) =>
    npmScriptDocs.map(({ args, description }) => [
      code(`starrocks-ha ${name}${args === undefined ? '' : ` ${args}`}`),
      description,
    ]),
  );

const REPAIR_ROW = [
  code('starrocks-ha VERB'),
  'does [one operation by hand](repair.md), such as `restart`, `reboot` or `stop`',
];

const HEAD = ['command', 'does'];

/** The tables of docs/commands.md, by the names in the comments around them. */
export const COMMAND_TABLES = {
  describeCommands: () => table(HEAD, rowsOf('describe')),
  deployCommands: () => table(HEAD, rowsOf('deploy')),
  lookCommands: () => table(HEAD, rowsOf('look')),
  otherCommands: () =>
    table(HEAD, [...rowsOf('data'), ...rowsOf('byHand'), REPAIR_ROW, ...rowsOf('program')]),
};
