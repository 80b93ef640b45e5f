// Decides which of this project's tests a run on GitHub includes, and says in the summary why it leaves some out. The same
// workflows are in every copy of the project, and most copies have a cluster to look after.
// Outputs: `quick` for `npm test`, and `all` for everything else, the release too. Needs the whole history, and no package.
import { spawnSync } from 'node:child_process';
import { appendFileSync, existsSync, readFileSync } from 'node:fs';

const SOURCES = '.github/actions/deploy/src';
const CLUSTER_FILE = /^(cluster\.ya?ml|generated\/.*|clusters\/.*|\.github\/known_hosts)$/;

const { env } = process;
const json = file => JSON.parse(readFileSync(file, 'utf8'));
const event = json(env.GITHUB_EVENT_PATH);
const isChange = env.GITHUB_EVENT_NAME === 'pull_request' || (env.GITHUB_EVENT_NAME === 'push' && env.GITHUB_REF_TYPE !== 'tag');

/** Returns what git prints; null if it fails. */
function git(...args) {
  const { status, stdout } = spawnSync('git', args, { encoding: 'utf8', maxBuffer: 1e9 });
  return status === 0 ? stdout : null;
}

/** False if the earlier commit is unknown, as for the first push. */
function changesOnlyClusters() {
  // A pull request is checked out as its trial merge into main.
  const base = env.GITHUB_EVENT_NAME === 'pull_request' ? 'HEAD^1' : event.before;
  const paths = base ? git('diff', '--name-only', '--no-renames', '-z', base, 'HEAD', '--')?.split('\0') : undefined;
  return paths?.filter(Boolean).every(path => CLUSTER_FILE.test(path)) === true;
}

const isMadeFromTemplate = () =>
  /^noreply@\S+ Initial commit$/m.test(git('log', '--max-parents=0', '--format=%ce %s', 'HEAD') ?? '');

function hasRealCluster() {
  if (existsSync('clusters') || existsSync('.github/known_hosts')) return true;
  const sample = json(`${SOURCES}/remote/repository/sample-machines.json`);
  const hosts = existsSync('generated/cluster.json') ? json('generated/cluster.json').hosts : [];
  return hosts.some(({ address, ssh }) => !sample.includes(address) || ssh.host_key !== null);
}

const hasEarlierReleases = () =>
  Object.values(json(`${SOURCES}/features/install/earlier-releases.json`).releases).every(
    commit => git('cat-file', '-e', `${commit}^{commit}`) !== null,
  );

function decide() {
  const none = why => ({ quick: false, all: false, why });
  const force = 'To run them all the same, tick "Template repository" in the settings.';
  if (isChange && changesOnlyClusters()) return none('this change is only about the cluster.');
  // A private repository pays for its minutes, and one night takes more than a month's free ones.
  // https://docs.github.com/en/billing/concepts/product-billing/github-actions
  if (env.GITHUB_EVENT_NAME === 'schedule' && event.repository?.private !== false && env.STARROCKS_NIGHTLY !== 'true')
    return none('they take many hours, which a private repository pays for. To run them every night, set the variable STARROCKS_NIGHTLY to true.');
  if (event.repository?.is_template === true) return { quick: true, all: true };
  if (isMadeFromTemplate()) return none(`this repository was made from the template. ${force}`);
  if (!isChange && env.GITHUB_EVENT_NAME !== 'workflow_dispatch' && hasRealCluster())
    return none(`this repository looks after a real cluster. ${force}`);
  if (hasEarlierReleases()) return { quick: true, all: true };
  return { quick: true, all: false, why: 'they need the commits of earlier releases. Push the whole history.' };
}

const { quick, all, why } = decide();
appendFileSync(env.GITHUB_OUTPUT, `quick=${quick}\nall=${all}\n`);
if (why !== undefined) {
  const sentence = `Jobs that test or release starrocks-ha itself are left out, because ${why}`;
  console.log(sentence);
  appendFileSync(env.GITHUB_STEP_SUMMARY, `${sentence}\n`);
}
