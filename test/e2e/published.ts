import { execFileSync } from 'node:child_process';
import { copyFileSync, existsSync, mkdirSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { shBlock } from '../check/examples.ts';

/** Copies this project into a git repository at `path`. @returns the URL at which npm finds it */
export function publish(path: string): string {
  const files = execFileSync(
    'git',
    ['ls-files', '-z', '--cached', '--others', '--exclude-standard'],
    {
      encoding: 'utf8',
    },
  );
  for (const file of files
    .split('\0')
    .filter(file => existsSync(file) && !file.startsWith('test/'))) {
    mkdirSync(dirname(join(path, file)), { recursive: true });
    copyFileSync(file, join(path, file));
  }
  const git = (...args: string[]) =>
    execFileSync('git', [
      '-c',
      'user.name=a',
      '-c',
      'user.email=a@example.com',
      '-C',
      path,
      ...args,
    ]);
  git('init', '-q');
  git('add', '-A');
  git('commit', '-qm', 'a release');
  return `git+file://${path}`;
}

/** The words of npx that start the program from `source`, answered with yes. */
export const npxCommand = (source: string): readonly string[] => [
  'npx',
  '--yes',
  '--allow-git=all',
  source,
];

/** Returns the lines with which the README installs the command, writes a repository, and deploys it. */
export function readmeCommands(): {
  readonly install: string;
  readonly init: string;
  readonly deploy: string;
} {
  const [install = '', init = '', deploy = ''] = shBlock('README.md', 'npm install').split('\n');
  return { install, init, deploy };
}
