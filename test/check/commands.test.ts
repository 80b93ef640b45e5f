import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { VERB_NAMES } from '#deploy/base/verbs.ts';
import { COMMANDS } from '#deploy/cli/command-list.ts';
import { COMMAND_LIST, withAllCommands } from './command-list.ts';
import { SCRIPT_NAMES, scriptNamesText, withCommandScripts } from './command-scripts.ts';

it.each([
  [COMMAND_LIST, withAllCommands],
  ['package.json', withCommandScripts],
  [SCRIPT_NAMES, scriptNamesText],
])('%s has every command: fix it with `npm run docs`', (path, freshText) => {
  const text = readFileSync(path, 'utf8');
  expect(text).toBe(freshText(text));
});

it('every run mode has a CLI command of the same name', () => {
  expect(COMMANDS.map(({ name }) => name)).toEqual(expect.arrayContaining([...VERB_NAMES]));
});

it('regenerating the command list keeps its order, drops deleted commands and appends new ones', () => {
  const list = withAllCommands(
    'export const COMMANDS = [SQL_COMMAND, DELETED_COMMAND, INIT_COMMAND];',
  );
  const names = list.slice(list.indexOf('= [')).match(/\w+_COMMAND/g);
  expect(names?.slice(0, 3)).toEqual(['SQL_COMMAND', 'INIT_COMMAND', 'BACKUP_COMMAND']);
  expect(names).toHaveLength(COMMANDS.length);
});
