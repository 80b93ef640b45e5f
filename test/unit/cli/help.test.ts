import type { Command } from 'commander';
import { describe, expect, it } from 'vitest';
import { inputsOfVerb, VERB_NAMES } from '#deploy/base/verbs.ts';
import { programOf } from '#deploy/cli/command-line.ts';
import { COMMANDS } from '#deploy/cli/command-list.ts';

const commands = new Map(programOf(COMMANDS).commands.map(command => [command.name(), command]));
const optionsOf = (command: Command): string[] => command.options.map(option => option.name());
const namesWhere = (test: (command: Command) => boolean): string[] =>
  [...commands].flatMap(([name, command]) => (test(command) ? name : [])).toSorted();
const helpLists = (option: string): string[] =>
  namesWhere(command => new RegExp(`^  --${option} `, 'm').test(command.helpInformation()));

describe('--help', () => {
  it.each(['generated', 'known-hosts', 'wide', 'cluster-name'])(
    'lists --%s for no command, and `status` still takes it',
    option => {
      expect(helpLists(option)).toEqual([]);
      expect(namesWhere(command => optionsOf(command).includes(option))).toContain('status');
    },
  );

  it('lists --cluster for each command that takes it', () => {
    expect(helpLists('cluster')).toEqual(
      namesWhere(command => optionsOf(command).includes('cluster')),
    );
  });

  it('describes no two commands alike', () => {
    const summaries = COMMANDS.filter(({ group }) => group !== 'hidden').map(
      ({ summary }) => summary,
    );
    expect(summaries.filter((summary, at) => summaries.indexOf(summary) < at)).toEqual([]);
  });

  it.each([...new Set(VERB_NAMES.flatMap(inputsOfVerb))])(
    'lists --%s for no verb that refuses it',
    input => {
      const refusing = VERB_NAMES.filter(verb => !inputsOfVerb(verb).includes(input));
      expect(refusing.filter(verb => helpLists(input).includes(verb))).toEqual([]);
    },
  );

  it('of recover lists --lost, and not --hosts', () => {
    expect([helpLists('lost'), helpLists('hosts').includes('recover')]).toEqual([
      ['recover'],
      false,
    ]);
  });

  it('lists --check-writes only where nodes stop beside clients', () => {
    expect(helpLists('check-writes')).toEqual([
      'adopt',
      'deploy',
      'drop',
      'reboot',
      'rejoin',
      'restart',
      'stop',
    ]);
  });
});

it.each([
  ['wide', ['doctor', 'history', 'logs']],
  ['details', ['logs']],
  ['dry-run', ['diagnose', 'drift', 'plan', 'status', 'verify']],
  ['check-writes', ['recover', 'register', 'start', 'unlock']],
])('--%s is no option of the commands on which it would have no effect', (option, names) => {
  const takers = namesWhere(command => optionsOf(command).includes(option));
  expect(takers.filter(name => names.includes(name))).toEqual([]);
});

it('every command takes --yes', () => {
  expect(namesWhere(command => !optionsOf(command).includes('yes'))).toEqual([]);
});

it('every command that is about one cluster of the repository takes --cluster', () => {
  expect(namesWhere(command => !optionsOf(command).includes('cluster'))).toEqual([
    'completion',
    'migrate',
    'release-files',
    'update',
  ]);
});
