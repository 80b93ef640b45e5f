/** Whether a runner reaches the machines, and who else can use it. */

import { isIP } from 'node:net';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import { isInRange, plainAddress } from '#compiler/contract/network.ts';
import { nullOnDeployError } from '../../base/error.ts';
import { adviceFix, lineFix, type MachineCheck } from '../../diagnose/machine-checks.ts';
import type { GitHub } from '../../remote/github/client.ts';
import type { RepositoryFeatures } from '../../remote/github/repository-features.ts';
import {
  RUNNER_ADVICE,
  RUNNERS_PAGE,
  SET_PULL_REQUEST_RUNNER_FIX,
  SET_RUNNER_LINE,
} from './commands.ts';
import { checkSetting, type SettingJudgement } from './setting-check.ts';

const PRIVATE_NETWORKS = [
  '10.0.0.0/8',
  '100.64.0.0/10',
  '127.0.0.0/8',
  '172.16.0.0/12',
  '192.168.0.0/16',
  'fc00::/7',
];

/** Judges a cluster without the variable STARROCKS_RUNNER. @param cluster null if it is not compiled */
export function judgeHostedRunners(cluster: ClusterJson | null): SettingJudgement {
  const entryHosts = cluster?.hosts.map(({ ssh }) => (ssh.bastion ?? ssh).host) ?? [];
  const privateAddress = entryHosts.find(
    host =>
      isIP(host) !== 0 && PRIVATE_NETWORKS.some(range => isInRange(plainAddress(host), range)),
  );
  if (privateAddress !== undefined)
    return ['fail', `is not set, and GitHub's hosted runners cannot reach ${privateAddress}`];

  const isReachable =
    cluster?.hosts.every(({ ssh }) => ssh.bastion !== null || isIP(ssh.host) === 4) === true;
  if (isReachable)
    return [
      'ok',
      `is not set, so GitHub's hosted runners must be allowed to connect to ${entryHosts[0]}`,
    ];
  return ['warn', "is not set. Skip this if GitHub's hosted runners can reach the machines"];
}

export async function checkGitHubRunners(
  github: GitHub,
  features: RepositoryFeatures,
  cluster: ClusterJson | null,
): Promise<MachineCheck[]> {
  const labelRead = fetchVariable(github, features, 'STARROCKS_RUNNER');
  const label = await nullOnDeployError(labelRead);
  const noneHosted: SettingJudgement = [
    'fail',
    'is not set, and Enterprise Server has no hosted runners',
  ];
  const variables = await Promise.all([
    checkSetting('variable STARROCKS_RUNNER', lineFix(SET_RUNNER_LINE), async () => {
      if ((await labelRead) !== null) return ['ok', `is ${label}`];
      const [level, seen] = features.hasHostedRunners ? judgeHostedRunners(cluster) : noneHosted;
      return [level, level === 'ok' ? seen : `${seen}. ${RUNNER_ADVICE}`];
    }),
    checkSetting(
      'variable STARROCKS_PULL_REQUEST_RUNNER',
      SET_PULL_REQUEST_RUNNER_FIX,
      async () => {
        const pullRequestLabel = await fetchVariable(
          github,
          features,
          'STARROCKS_PULL_REQUEST_RUNNER',
        );
        if (pullRequestLabel === null)
          return features.hasHostedRunners ? ['ok', 'is not needed'] : noneHosted;
        const isShared =
          label !== null &&
          (pullRequestLabel === label || [pullRequestLabel, label].includes('self-hosted'));
        return isShared
          ? ['warn', 'lets pull requests run on the runners that get the SSH key']
          : ['ok', `is ${pullRequestLabel}`];
      },
    ),
  ]);
  if (label === null) return variables;

  const runners = fetchRunners(github, features, label);
  return Promise.all([
    ...variables,
    checkSetting(
      'number of runners',
      adviceFix(`Run two runners with the label ${label} as services: see ${RUNNERS_PAGE}`),
      async () => judgeCount(await runners),
    ),
    checkSetting('access to the runners', ISOLATION_ADVICE, async () =>
      judgeIsolation(await nullOnDeployError(runners), features),
    ),
    ...(cluster?.images_over_ssh ? [missingDockerWarning()] : []),
  ]);
}

/** GitHub does not say whether a runner has Docker. */
const missingDockerWarning = (): Promise<MachineCheck> =>
  checkSetting(
    'Docker on the runners',
    adviceFix(`Use a registry mirror, or deploy new images from a terminal: see ${RUNNERS_PAGE}`),
    async () => [
      'warn',
      "is needed for `images.over_ssh`, and the manual's runners in containers have none",
    ],
  );

const ISOLATION_ADVICE = adviceFix(
  `Start a fresh container for each job, or on Enterprise limit their runner group: see ${RUNNERS_PAGE}`,
);

function judgeCount(runners: readonly Runner[]): SettingJudgement {
  const count = runners.filter(({ status }) => status === 'online').length;

  if (count === 0)
    return ['warn', 'none is online, so all jobs stay queued, unless runners start on demand'];
  return count === 1
    ? ['warn', 'one is online, so a repair waits behind a backup or a deploy']
    : ['ok', `${count} are online`];
}

/** A branch brings its own workflows, and environments do not isolate a runner. @param runners null if unread */
function judgeIsolation(
  runners: readonly Runner[] | null,
  { isPublic }: RepositoryFeatures,
): SettingJudgement {
  const danger = `any branch${isPublic ? ' or fork' : ''} can run code on a self-hosted runner, reach the machines from there, and leave something behind that reads the SSH key`;
  if (runners === null || runners.length === 0)
    return ['warn', `could not be checked. By default, ${danger}`];

  const unrestrictedRunners = runners.filter(({ isOnlyForMain }) => !isOnlyForMain);
  if (unrestrictedRunners.length === 0) return ['ok', 'only workflows on main can use them'];
  if (unrestrictedRunners.every(({ ephemeral }) => ephemeral === true))
    return [
      'warn',
      `they are ephemeral, which protects the key, but any branch${isPublic ? ' or fork' : ''} can reach the machines' ports from them`,
      adviceFix('Allow the runners only SSH to the machines.'),
    ];
  return ['warn', danger];
}

interface Variable {
  readonly name: string;
  readonly value: string;
}

/** GitHub lists no more variables at once. */
const VARIABLES_PER_PAGE = 30;

/** Returns a variable of the repository, or else of its organization; null if neither has it. */
async function fetchVariable(
  github: GitHub,
  { organization }: RepositoryFeatures,
  name: string,
): Promise<string | null> {
  const ofRepository = await github.find<Variable>(`actions/variables/${name}`);
  if (ofRepository !== null || organization === null) return ofRepository?.value ?? null;

  for (let page = 1; ; page += 1) {
    const path = `actions/organization-variables?per_page=${VARIABLES_PER_PAGE}&page=${page}`;
    const variables =
      (await github.find<{ readonly variables: readonly Variable[] }>(path))?.variables ?? [];
    const match = variables.find(variable => variable.name === name);
    const isLastPage = variables.length < VARIABLES_PER_PAGE;
    if (match !== undefined || isLastPage) return match?.value ?? null;
  }
}

interface Runner {
  readonly status: string;
  readonly labels: readonly { readonly name: string }[];
  readonly ephemeral?: boolean;
  /** Its group admits only workflows on main. */
  readonly isOnlyForMain?: boolean;
}

interface RunnerGroup {
  readonly id: number;
  readonly restricted_to_workflows?: boolean;
  readonly selected_workflows?: readonly string[];
}

/** Returns the runners with a label: those of the repository, or else those of its organization, which need `admin:org`. */
async function fetchRunners(
  github: GitHub,
  { organization, name }: RepositoryFeatures,
  label: string,
): Promise<Runner[]> {
  const listRunnersWithLabel = async (path: string): Promise<Runner[]> => {
    const { runners } = await github.get<{ readonly runners: readonly Runner[] }>(
      `${path}/runners?per_page=100`,
    );
    return runners.filter(({ labels }) =>
      labels.some(({ name }) => name.toLowerCase() === label.toLowerCase()),
    );
  };

  const ofRepository = await listRunnersWithLabel('actions');
  if (ofRepository.length > 0 || organization === null) return ofRepository;

  const path = `/orgs/${organization}/actions/runner-groups`;
  const { runner_groups } = await github.get<{ readonly runner_groups: readonly RunnerGroup[] }>(
    `${path}?visible_to_repository=${name}&per_page=100`,
  );
  const runnersByGroup = runner_groups.map(
    async ({ id, restricted_to_workflows = false, selected_workflows = [] }) => {
      const isOnlyForMain =
        restricted_to_workflows &&
        selected_workflows.every(workflow => /@(refs\/heads\/)?main$/.test(workflow));
      return (await listRunnersWithLabel(`${path}/${id}`)).map(runner => ({
        ...runner,
        isOnlyForMain,
      }));
    },
  );
  return (await Promise.all(runnersByGroup)).flat();
}
