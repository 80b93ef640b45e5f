import { expect, it } from 'vitest';
import { isReadOnlyVerb, VERB_NAMES } from '#deploy/base/verbs.ts';
import { COMMANDS } from '#deploy/cli/command-list.ts';
import { programOfCommand } from '#deploy/cli/exec-record.ts';
import { PLANNER_VERBS, RECORDED_REPAIRS, RECORDED_TASKS } from '../../e2e/recorded-commands.ts';

const recorded = [...RECORDED_TASKS.map(([[name]]) => name), ...PLANNER_VERBS, ...RECORDED_REPAIRS];

it('a story checks the record of every verb that changes something: add it to recorded-commands.ts', () => {
  expect(VERB_NAMES.filter(verb => !isReadOnlyVerb(verb) && !recorded.includes(verb))).toEqual([]);
});

it('every other command for a cluster has a record too, or is known to need none', () => {
  const others = COMMANDS.filter(({ group }) => !['describe', 'program', 'hidden'].includes(group))
    .map(({ name }) => name)
    .filter(name => !recorded.includes(name) && !VERB_NAMES.some(verb => verb === name));
  // The FEs' audit logs have the statements of `sql`. The others change no machine.
  expect(others.sort()).toEqual(['destroy', 'history', 'look', 'sql', 'trust']);
});

it.each([
  ['mysql -phunter2', 'mysql'],
  [' /usr/bin/uptime;id', '/usr/bin/uptime'],
  ['MYSQL_PWD=hunter2 mysql', 'mysql'],
  [`A='two words' B="and more" mysql`, 'mysql'],
  ['A=two\\ words mysql', 'a shell command'],
  ['A=$(echo hunter2 ) mysql', 'a shell command'],
  ['A=hunter2', 'a shell command'],
])('the record of exec names %s as %s', (command, program) => {
  expect(programOfCommand(command)).toBe(program);
});
