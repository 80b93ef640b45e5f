// `judge REPORTS` fails unless the required stories have passed on real StarRocks. `pack` writes the files of a release into
// release/, and `publish REPORTS` makes them a GitHub release. The tag must be the version.
import { execFileSync } from 'node:child_process';
import { createHash } from 'node:crypto';
import { copyFileSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';
import { readStoryResults } from './story-results.mjs';

const FOLDER = 'release';
const { GITHUB_REF_NAME: tag, GITHUB_REPOSITORY: repository, GITHUB_TOKEN: token, GITHUB_API_URL: api } = process.env;
const server = process.env.GITHUB_SERVER_URL || 'https://github.com';
const { version } = JSON.parse(readFileSync('package.json', 'utf8'));
if (tag !== `v${version}`) throw new Error(`The tag is ${tag}, and package.json says ${version}.`);

function judge(reports) {
  const required = readStoryResults(reports).filter(({ isRequired }) => isRequired);
  const unproven = required.filter(({ state }) => state !== 'passed');
  if (required.length === 0) console.error('No job has left a report for the recommended release of StarRocks.');
  for (const { release, story, markdown } of unproven) console.error(`${story} on StarRocks ${release}: ${markdown}`);
  if (required.length === 0 || unproven.length > 0) process.exitCode = 1;
}

function pack() {
  mkdirSync(FOLDER, { recursive: true });
  // So an installed program knows where newer releases are.
  execFileSync('npm', ['pkg', 'set', `repository=${server}/${repository}.git`]);
  execFileSync('npm', ['pack', '--silent', '--pack-destination', FOLDER]);
  copyFileSync('.github/actions/deploy/dist/index.cjs', join(FOLDER, 'starrocks-ha.cjs'));
  const sums = readdirSync(FOLDER).map(name => {
    const digest = createHash('sha256').update(readFileSync(join(FOLDER, name)));
    return `${digest.digest('hex')}  ${name}\n`;
  });
  writeFileSync(join(FOLDER, 'SHA256SUMS'), sums.join(''));
}

/** A draft until all files are there, so that nobody gets a release without its checksums. */
async function publish(reports) {
  const release = await ask('POST', `${api}/repos/${repository}/releases`, {
    tag_name: tag,
    name: version,
    body: `${listedChanges()}\n\n${storyNotes(readStoryResults(reports))}`,
    draft: true,
  });
  for (const name of readdirSync(FOLDER)) {
    const url = `${release.upload_url.replace(/\{.*/, '')}?name=${encodeURIComponent(name)}`;
    await ask('POST', url, readFileSync(join(FOLDER, name)));
  }
  await ask('PATCH', `${api}/repos/${repository}/releases/${release.id}`, { draft: false });
}

function listedChanges() {
  const changes = readFileSync('.github/actions/deploy/CHANGELOG.md', 'utf8').split(/^(?=## )/m);
  const own = changes.find(section => section.startsWith(`## ${version}\n`));
  if (own === undefined) throw new Error(`CHANGELOG.md has no section ${version}.`);
  return own.split('\n').slice(1).join('\n').trim();
}

/** Counts the passed stories of each release of StarRocks, and names all others. Those with the same words share a line. */
function storyNotes(results) {
  const lines = [...new Set(results.map(({ release }) => release))].flatMap(release => {
    const own = results.filter(result => result.release === release);
    const others = own.filter(({ state }) => state !== 'passed');
    const storiesWith = markdown => others.filter(result => result.markdown === markdown).map(({ story }) => `\`${story}\``);
    return [
      `- **${release}:** ${own.length - others.length} of ${own.length} stories passed.`,
      ...[...new Set(others.map(({ markdown }) => markdown))].map(markdown => `  - ${storiesWith(markdown).join(', ')}: ${markdown}`),
    ];
  });
  return ['### Tests on the official images of StarRocks', '', ...lines].join('\n');
}

async function ask(method, url, body) {
  const binary = Buffer.isBuffer(body);
  const answer = await fetch(url, {
    method,
    headers: {
      Authorization: `Bearer ${token}`,
      Accept: 'application/vnd.github+json',
      'Content-Type': binary ? 'application/octet-stream' : 'application/json',
    },
    body: binary ? body : JSON.stringify(body),
  });
  if (!answer.ok) throw new Error(`GitHub answered ${method} ${url} with ${answer.status}: ${await answer.text()}`);
  return answer.json();
}

const commands = { judge, pack, publish };
await commands[process.argv[2]](process.argv[3]);
