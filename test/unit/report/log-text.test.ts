import { readdirSync, readFileSync } from 'node:fs';
import { describe, expect, it } from 'vitest';
import { createLogProgressView } from '#deploy/report/progress.ts';
import { renderRunAsPlainText } from '#deploy/report/run-log.ts';
import { escapeWorkflowCommands } from '#deploy/report/workflow-log.ts';
import { hostileTexts } from '../planner/review/hostile.ts';
import { hostile } from './sample.ts';

const commands = [
  'x ##[stop-commands]t',
  '##[error]forged',
  '####[add-mask]x',
  '  ::error::forged',
  '::::set-output name=changed::true',
  'first\n::stop-commands::t',
  '\t##[set-output name=changed]true',
];

/** How the runner finds a command: ActionCommand.TryParse and TryParseV2 of actions/runner. */
const isCommand = (line: string): boolean =>
  line.includes('##[') || line.trimStart().startsWith('::');

describe('the log of a GitHub Actions step', () => {
  it.each([...commands, ...hostileTexts].map(text => [JSON.stringify(text.slice(0, 40)), text]))(
    'contains no workflow command injected by untrusted text: %s',
    (_name, text) => {
      let said = '';
      const progress = createLogProgressView({
        write: line => (said += escapeWorkflowCommands(line)),
      });
      progress.show({ host: text, service: null, activity: text, startedAtMs: 0 });
      progress.show({ host: 'a', service: text, activity: text, startedAtMs: 0 });
      progress.print(text);
      said +=
        escapeWorkflowCommands(renderRunAsPlainText(hostile(text), 'never')) +
        escapeWorkflowCommands(text);
      expect(said.split(/\r?\n/).filter(isCommand)).toEqual([]);
    },
  );

  it('keeps text unchanged that is not a workflow command', () => {
    const text = 'a::b ## [x] #[1] # heading\n| IP | ::1 |\n';
    expect(escapeWorkflowCommands(text)).toBe(text);
  });

  it('is written only through the function that escapes workflow commands', () => {
    const folder = '.github/actions/deploy/src/action';
    const sources = readdirSync(folder).map(file => readFileSync(`${folder}/${file}`, 'utf8'));
    const written = sources
      .join('\n')
      .split('\n')
      .filter(line => /process\.std(out|err)|console\.|core\.info/.test(line));
    expect(written.map(line => line.includes('.write(escapeWorkflowCommands('))).toEqual([
      true,
      true,
    ]);
  });
});
