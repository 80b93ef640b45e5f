import { readdirSync, readFileSync } from 'node:fs';
import { basename } from 'node:path';
import { expect, it } from 'vitest';
import { codeOf, manualPage, shBlock } from './examples.ts';
import { manualPages } from './manual-pages.ts';
import { pageTexts } from './readme-keys.ts';
import { sourcesWithoutComments, withoutComments } from './sources.ts';

const NEEDS_GITHUB = '`gh` needs an account on a real GitHub';
const NEEDS_REAL_USERS = "the stand-in lacks these statements for other users' passwords";

/** The blocks that no test runs as they are written: the page, a part of the block, and the reason. */
const NOT_RUN: readonly (readonly [string, string, string])[] = [
  [
    'README.md',
    'npm ci && npm start',
    'it starts the tests themselves; the story `start` runs `npm start`',
  ],
  ['README.md', 'gh pr create', NEEDS_GITHUB],
  ['approvals.md', '.github/operators', NEEDS_GITHUB],
  ['approvals.md', 'reviewers', NEEDS_GITHUB],
  ['clients.md', 'mysql -h', "it opens the prompt of MySQL's client, which the tests do not have"],
  [
    'clients.md',
    '_stream_load',
    "the sandbox has no virtual IP; the lab's story `clients` loads through one",
  ],
  [
    'disaster-recovery.md',
    '--accept-loss',
    'it needs a loss; the story `lagging-survivor` has one, and adds this option',
  ],
  ['github.md', 'gh auth token', NEEDS_GITHUB],
  ['github.md', 'gh secret set', NEEDS_GITHUB],
  ['object-storage.md', '--cluster_snapshot', 'the stand-in cannot start from a snapshot'],
  ['pull-requests.md', 'compile.yml --ref', NEEDS_GITHUB],
  ['pull-requests.md', 'compile.yml\n', NEEDS_GITHUB],
  ['restore.md', 'SET PASSWORD FOR', NEEDS_REAL_USERS],
  ['github.md', 'gh variable set', NEEDS_GITHUB],
  ['github.md', 'systemctl enable', 'no machine of the tests runs systemd'],
  [
    'schedules.md',
    'systemctl enable',
    'no machine of the tests runs systemd; a story runs the command of the unit',
  ],
];

const blocks = ['README.md', ...manualPages().map(path => basename(path))].flatMap(page =>
  codeOf(manualPage(page), 'sh', 'bash').map(text => ({ page, text })),
);

/** `follow` of the story `manual` runs the last block of a section before its first output. */
function followedBlock(page: string, heading: string): string | undefined {
  const section =
    manualPage(page)
      .split(/^## /m)
      .find(one => one.startsWith(heading)) ?? '';
  return codeOf(section.split('```text')[0] ?? '', 'sh').at(-1);
}

const runBlocks = readdirSync('test', { recursive: true, encoding: 'utf8' })
  .map(name => `test/${name}`)
  .filter(path => path.endsWith('.ts') && /\b(shBlock|follow)\(/.test(readFileSync(path, 'utf8')))
  .flatMap(path => [
    ...withoutComments(path).matchAll(/\b(shBlock|follow)\("([\w-]+\.md)",("(?:[^"\\]|\\.)*")/g),
  ])
  .map(([, call, page = '', part = '']) =>
    (call === 'follow' ? followedBlock : shBlock)(page, JSON.parse(part)),
  );

it('a test runs each sh block of the manual, unless this file has the reason', () => {
  const notRun = blocks
    .filter(({ text }) => !runBlocks.includes(text))
    .map(({ page, text }) => `${page}: ${text}`);
  expect(notRun.sort()).toEqual(
    NOT_RUN.map(([page, part]) => `${page}: ${shBlock(page, part)}`).sort(),
  );
});

it('no sh block has a comment, which zsh and cmd would take for arguments', () => {
  const lines = [...pageTexts().values()]
    .flatMap(page => codeOf(page, 'sh', 'bash'))
    .flatMap(text => text.split('\n'));
  expect(lines.filter(line => /(^|\s)#(?!!)/.test(line))).toEqual([]);
});

it('no message of the program has a remark behind a command', () => {
  const remarks = [...sourcesWithoutComments()]
    .filter(([path]) => path.endsWith('.ts'))
    .flatMap(
      ([path, text]) =>
        text.match(/.{0,40}[^\s"] {2,}# .{0,40}/g)?.map(line => `${path}: ${line}`) ?? [],
    );
  expect(remarks).toEqual([]);
});
