import { readFileSync } from 'node:fs';
import { expect, it } from 'vitest';
import { updateOverview } from '#deploy/cli/update-overview.ts';
import { bundledReleaseFiles } from '#deploy/features/install/program-files.ts';
import { changelogSince, planUpdate } from '#deploy/features/install/repository-update.ts';

const release = bundledReleaseFiles('');
const plan = planUpdate({ ...release, action: {} }, release, new Map(), {
  mayWriteWorkflows: true,
});
const updateWith = (changelog: string) => ({
  fromVersion: '1.0.0',
  toVersion: '1.1.0',
  checksumSentence: '',
  changelog,
  plan,
});

const CHANGELOG = `## 1.1.0

### Before you update

- **Keep \`a**b\` & <this>.** See
  [secrets](docs/github.md#secrets).

### Fixed

- A *wrong* result.`;

it.each(['warnings', 'all changes'] as const)(
  'an update that shows %s ends with its warnings, as plain text',
  extent => {
    const lines = updateOverview(updateWith(CHANGELOG), extent).split('\n');
    expect(lines.slice(-2)).toEqual([
      'Before you update (1.1.0):',
      '- Keep `a**b` & <this>. See secrets (docs/github.md#secrets).',
    ]);
    expect(lines.includes('- A wrong result.')).toBe(extent === 'all changes');
  },
);

it('an update counts the pages of the manual, and names its other files', () => {
  const lines = updateOverview(updateWith(''), 'warnings').split('\n');
  expect(lines.filter(line => line.includes('/docs'))).toEqual([
    expect.stringMatching(/^ {2}\d+ pages of the manual/),
  ]);
  expect(lines).toContain('  .github/actions/deploy/action.yml');
});

it("this project's own list of changes fits 80 columns, without Markdown", () => {
  const changelog = changelogSince(
    readFileSync('.github/actions/deploy/CHANGELOG.md', 'utf8'),
    '0.1.0',
  );
  const lines = updateOverview(updateWith(changelog), 'all changes').split('\n');
  expect(lines).toContain('Before you update (0.8.0):');
  expect(lines.filter(line => line.length > 80 || /\*\*|\]\(|^#/.test(line))).toEqual([]);
});

it('a list of changes cannot control the terminal', () => {
  expect(
    updateOverview(updateWith(CHANGELOG.replace('See', '\u001b[2J')), 'warnings'),
  ).not.toContain('\u001b');
});
