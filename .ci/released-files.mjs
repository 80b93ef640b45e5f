// Writes what each release put into repositories that were made from the template: `migrate` removes only that. After a
// release, add its commit to `releases` in the file, and run this. With --check, it only compares.
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { readFileSync, writeFileSync } from 'node:fs';

const FILE = '.github/actions/deploy/src/features/install/released-files.json';

const git = (...args) => execFileSync('git', args, { maxBuffer: 1e9 });
// 128 bits, as `digestOf` in template.ts.
const digest = text => createHash('sha256').update(text).digest('base64url').slice(0, 22);

/** @throws Error in a clone without the commits */
function releasedFiles(releases) {
  const files = new Map();
  const chapters = new Set();
  const manifests = [];
  for (const [version, commit] of Object.entries(releases)) {
    if (!has(commit))
      throw new Error(`This clone lacks release ${version}, commit ${commit}. Run: git fetch --unshallow`);
    for (const [path, text] of contents(commit)) {
      if (path === 'package.json') manifests.push(JSON.parse(text));
      if (path === 'README.md') for (const chapter of text.split(/^(?=## )/m)) chapters.add(digest(chapter.trim()));
      files.set(path, new Set([...(files.get(path) ?? []), digest(text)]));
    }
  }
  const sorted = [...files].sort(([left], [right]) => (left < right ? -1 : 1));
  const digests = Object.fromEntries(sorted.map(([path, all]) => [path, [...all].join(' ')]));
  return `${JSON.stringify({ releases, chapters: [...chapters], manifests, files: digests }, null, 1)}\n`;
}

function has(commit) {
  try {
    return git('cat-file', '-t', commit).toString() === 'commit\n';
  } catch {
    return false;
  }
}

function contents(commit) {
  const entries = git('ls-tree', '-r', '-z', commit).toString().split('\0').filter(Boolean);
  const found = entries.map(entry => /^\d+ blob (\w+)\t(.*)$/s.exec(entry)).filter(Boolean);
  const all = execFileSync('git', ['cat-file', '--batch'], {
    input: found.map(([, id]) => `${id}\n`).join(''),
    maxBuffer: 1e9,
  });
  let at = 0;
  return found.map(([, , path]) => {
    const start = all.indexOf('\n', at) + 1;
    const size = Number(all.toString('utf8', at, start).split(' ')[2]);
    at = start + size + 1;
    return [path, all.toString('utf8', start, start + size)];
  });
}

const there = readFileSync(FILE, 'utf8');
const wanted = releasedFiles(JSON.parse(there).releases);
if (!process.argv.includes('--check')) writeFileSync(FILE, wanted);
else if (there !== wanted) throw new Error(`${FILE} is not what the releases hold. Run: node .ci/released-files.mjs`);
