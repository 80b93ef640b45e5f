import { NoOperationTraceWriter, parseWorkflow } from '@actions/workflow-parser';
import { CommanderError } from 'commander';
import { describe, expect, it } from 'vitest';
import { parse, stringify } from 'yaml';
import { compile } from '#compiler/compile.ts';
import { programOf } from '#deploy/cli/command-line.ts';
import { COMMANDS } from '#deploy/cli/command-list.ts';
import { callsIn, codeOf, FIRST_EXAMPLE, sidesOf, withExample } from './examples.ts';
import { pageTexts } from './readme-keys.ts';

/** A YAML example is a workflow, a list of its steps, a GitLab pipeline, or a part of cluster.yaml. */
function yamlProblems(example: string): string[] {
  const value = parse(example);
  // The story `other-ci` runs the pipeline.
  if (value?.stages !== undefined) return [];
  const workflow = Array.isArray(value)
    ? { jobs: { example: { 'runs-on': 'any', steps: value } } }
    : value;
  if (workflow?.jobs !== undefined) {
    const file = { name: 'example.yml', content: stringify({ on: 'push', ...workflow }) };
    return parseWorkflow(file, new NoOperationTraceWriter())
      .context.errors.getErrors()
      .map(({ message }) => message);
  }
  const { diagnostics } = compile({
    file: 'cluster.yaml',
    text: withExample(FIRST_EXAMPLE, example),
    previous: null,
  });
  return diagnostics
    .filter(({ severity }) => severity !== 'notice')
    .map(({ code, message }) => `${code} ${message}`);
}

const PLACEHOLDERS: Readonly<Record<string, string>> = { ADDRESS: '192.168.1.10', VERB: 'restart' };

/** Parses each call with the program's own command line, and runs nothing. */
const commandProblems = (shell: string): string[] =>
  callsIn(shell).flatMap(words => {
    const program = programOf(COMMANDS);
    for (const command of program.commands) command.action(() => undefined);
    for (const command of [program, ...program.commands])
      command
        .exitOverride()
        .configureOutput({ writeOut: () => undefined, writeErr: () => undefined });
    try {
      program.parse(
        words.map(word => PLACEHOLDERS[word] ?? word),
        { from: 'user' },
      );
      return [];
    } catch (error) {
      return error instanceof CommanderError && error.exitCode === 0
        ? []
        : [`${words.join(' ')}: ${error}`];
    }
  });

describe.each([...pageTexts()])('%s', (_path, page) => {
  it('has only YAML examples that compile without a warning', () => {
    const examples = [...codeOf(page, 'yaml', 'yml'), ...codeOf(page, 'diff').flatMap(sidesOf)];
    expect(examples.flatMap(yamlProblems)).toEqual([]);
  });

  it('has only commands that the command line accepts', () => {
    // A sentence may name a command without the arguments that it needs.
    const inline = codeOf(page, 'inline').filter(code => !/^npm run \S+$/.test(code));
    expect([...codeOf(page, 'sh', 'bash'), ...inline].flatMap(commandProblems)).toEqual([]);
  });
});

describe('the check of the examples', () => {
  it.each([
    ['fe_conf: { qe_slow_log_ms: 3000 }', 'E_UNKNOWN_KEY'],
    ['hosts: [192.168.1.10, 192.168.1.11, 192.168.1.12, 192.168.1.13]', 'W_FOLLOWERS_EVEN'],
    ['- { run: ls, whith: {} }', 'whith'],
  ])('rejects %s', (example, problem) => {
    expect(yamlProblems(example).join()).toContain(problem);
  });

  it.each([
    ['cd x && npm run deploy -- --dryrun   # a comment', 'unknown option'],
    ['npm run repair -- restrat', 'unknown command'],
    ['cd x && starrocks-ha restrat', 'unknown command'],
    ["npm run repair -- restart --reason 'a b' \\\n  c | cat", 'too many arguments'],
    ['npx --allow-git=all github:OWNER/starrocks-ha import --ssh-port many', '--ssh-port'],
  ])('rejects %s', (shell, problem) => {
    expect(commandProblems(shell)).toEqual([expect.stringContaining(problem)]);
  });

  it('rejects an option that npm would keep', () => {
    expect(() => callsIn('npm run deploy --dry-run')).toThrow('write -- before');
  });

  it('finds a block inside a list, and reads both sides of a diff', () => {
    const page = '1. Write:\n\n   ```diff\n    a:\n   -  - 1\n   +  - 2\n   ```\n';
    expect(codeOf(page, 'diff').flatMap(sidesOf)).toEqual(['a:\n  - 1\n', 'a:\n  - 2\n']);
  });
});
