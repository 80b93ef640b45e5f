// Writes the digests of the workflows that each release gave to users: `update` replaces only those. After a release, add its
// commit to `releases` in the file, and run this. With --check, it only compares.
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';

const FILE = '.github/actions/deploy/src/features/install/earlier-releases.json';
const WORKFLOW_OF_USERS = /^\.github\/workflows\/(?!(ci|nightly|release)\.).*\.yml$/;

const git = (...args) => execFileSync('git', args, { encoding: 'utf8' });
// 128 bits, as `digestOf` in earlier-releases.ts.
const digest = text => createHash('sha256').update(text).digest('base64url').slice(0, 22);

/** @throws Error in a clone without the commits; `git fetch --unshallow` gets them */
function textOfFile(releases) {
  const workflows = {};
  for (const commit of Object.values(releases)) {
    const paths = git('ls-tree', '--name-only', commit, '.github/workflows/').split('\n');
    for (const path of paths.filter(path => WORKFLOW_OF_USERS.test(path)))
      workflows[path] = [...new Set([...(workflows[path] ?? []), digest(git('show', `${commit}:${path}`))])];
  }
  return `${JSON.stringify({ releases, workflows }, null, 2)}\n`;
}

const there = readFileSync(FILE, 'utf8');
const wanted = textOfFile(JSON.parse(there).releases);
if (!process.argv.includes('--check')) writeFileSync(FILE, wanted);
else if (there !== wanted) throw new Error(`${FILE} is not what the releases hold. Run: node .ci/earlier-releases.mjs`);
