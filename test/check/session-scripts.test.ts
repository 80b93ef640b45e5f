import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import inventoryScript from '#deploy/remote/machine/observation/inventory.sh';
import { PROBE_SCRIPT } from '#deploy/remote/machine/observation/probe.ts';
import { SESSION_SCRIPT_WITH_ALL_OPERATIONS } from '#deploy/remote/machine/session/session.ts';

/* The conventions at the top of session.sh. POSIX sh has no local variables, so nothing else notices a breach. */

const CONSTANTS = ['dir', 'tmp', 'payload', 'line_end', 'login_folder', 'copy_note'];

interface ShellFunction {
  readonly name: string;
  readonly isSubshell: boolean;
  /** Without comments, and without texts in single quotes. */
  readonly body: string;
}

function functionsIn(script: string): ShellFunction[] {
  const code = script
    .replace(/^\s*#.*\n/gm, '')
    .replace(/"(?:[^"\\]|\\.)*"|'[^']*'/g, text => (text.startsWith('"') ? text : "''"));
  return [...code.matchAll(/^(\w+)\(\) ([{(])(\n[\s\S]*?(?=\n[})])|.*)/gm)].map(
    ([, name = '', bracket, body = '']) => ({
      name,
      isSubshell: bracket === '(',
      body,
    }),
  );
}

const all = (text: string, pattern: RegExp): string[] =>
  [...text.matchAll(pattern)].map(([, word = '']) => word);

const assignedBy = ({ body }: ShellFunction): string[] => [
  ...all(body, /(?<![\w$-]|-v )([a-z_]+)=/g),
  ...all(body, /\bfor ([a-z_]+)/g),
  ...all(body, /\b(?:read -r|take_arguments) ([a-z_ ]+)/g).flatMap(names =>
    names.split(' ').filter(name => name.length > 1),
  ),
];

const readBy = ({ body }: ShellFunction): string[] => all(body, /\$\{?#?([a-z_]+)/g);

const calls = (caller: ShellFunction, { name }: ShellFunction): boolean =>
  caller.name !== name &&
  new RegExp(`(?:^\\s*|[|&;!({] ?|(?:if|then|else|do) )${name}(?![\\w=])`, 'm').test(caller.body);

function breachesIn(script: string, constants = CONSTANTS): string[] {
  const functions = functionsIn(script);
  const sharingVariablesWith = (one: ShellFunction): ShellFunction[] =>
    one.isSubshell
      ? []
      : functions
          .filter(caller => calls(caller, one))
          .flatMap(caller => [caller, ...sharingVariablesWith(caller)]);
  const mayDie = (one: ShellFunction): boolean =>
    /\bdie /.test(one.body) || functions.some(callee => calls(one, callee) && mayDie(callee));
  const unheard = functions.filter(one => one.isSubshell && mayDie(one)).map(({ name }) => name);
  return functions.flatMap(one => [
    ...readBy(one)
      .filter(name => ![...constants, ...assignedBy(one)].includes(name))
      .map(name => `${one.name} reads ${name}`),
    ...sharingVariablesWith(one).flatMap(caller =>
      assignedBy(one)
        .filter(name => assignedBy(caller).includes(name))
        .map(name => `${one.name} overwrites ${name} of ${caller.name}`),
    ),
    // The status of the last line is that of the function.
    ...all(one.body, /^\s*(\w+) (?!.*(?:\|\||&&)).*\n/gm)
      .filter(name => unheard.includes(name))
      .map(name => `${one.name} goes on after ${name} has failed`),
  ]);
}

it('finds a global, an overwritten variable and a lost refusal', () => {
  const script = `do_it() {
  kept=$1
  check "$kept"
  step
}
check() (
  [ -e "$1" ] || die 'it is $gone'
)
step() { kept=$anyway; }
`;
  expect(breachesIn(script)).toEqual([
    'do_it goes on after check has failed',
    'step reads anyway',
    'step overwrites kept of do_it',
  ]);
});

it('the operations of a session talk only through arguments, and lose no refusal', () => {
  const loop = readFileSync('.github/actions/deploy/src/remote/machine/session/session.sh', 'utf8');
  const operations = SESSION_SCRIPT_WITH_ALL_OPERATIONS.replace(loop, '');
  expect(functionsIn(operations)).toHaveLength(all(operations, /^(\w+)\(\) /gm).length);
  expect(breachesIn(operations)).toEqual([]);
});

it.each([
  ['a probe', PROBE_SCRIPT, ['machine_root', 'docker_seconds', 'line_end', 'has_docker']],
  ['an inventory', inventoryScript, []],
])('the functions of %s talk only through arguments', (_, script, constants) => {
  expect(functionsIn(script)).toHaveLength(all(script, /^(\w+)\(\) /gm).length);
  expect(breachesIn(script, constants)).toEqual([]);
});
