import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { DeployError, type Problem } from '../../../base/error.ts';
import { OPEN_ALL_PORTS_TEXT } from '../../../planner/world/firewall/filter-advice.ts';
import { DOCKER_DAEMON_DOWN } from '../nodes/docker-inspect.ts';

interface Cause {
  readonly errorPattern: RegExp;
  readonly code: Problem['code'];
  readonly message: (host: CompiledHost, output: string) => string;
  readonly hint: string;
}

const NO_SPACE = /no space left on device|disk quota exceeded/i;

/**
 * Returns the folder in which Docker keeps images and containers, if the error names a file in it. Since version 29, a new
 * Docker leaves them to containerd, whatever its `data-root` is.
 */
const dockerFolderIn = (output: string): string | undefined =>
  /(\/[^\s:'"]+?)\/(?:io\.containerd\.|tmpmounts\/|overlay2\/|tmp\/GetImageBlob|containers\/[0-9a-f]{64})/.exec(
    output,
  )?.[1];

const DOCKER_CAUSES: readonly Cause[] = [
  {
    errorPattern: /\bdocker: (command )?not found/i,
    code: 'E_DOCKER_MISSING',
    message: host => `docker is not installed on ${host.address}`,
    hint: 'Install Docker Engine and the Compose plugin (v2) there.',
  },
  {
    errorPattern: /docker.sock.*permission denied|permission denied.*docker/i,
    code: 'E_DOCKER_PERMISSION',
    message: host => `The user ${host.ssh.user} may not use Docker on ${host.address}`,
    hint: 'Log in as root, or set `ssh: { sudo: true }` in cluster.yaml: the group docker is not enough, because containers write their data as root.',
  },
  {
    errorPattern: DOCKER_DAEMON_DOWN,
    code: 'E_DOCKER_DOWN',
    message: host => `Docker is not running on ${host.address}`,
    hint: 'Start it there: `systemctl start docker`.',
  },
];

const SEND_OVER_SSH =
  'write `images: { over_ssh: true }` in cluster.yaml: the machine that runs the deploy then sends the images';

/** Known error output of `docker pull`; the first match counts. */
const PULL_CAUSES: readonly Cause[] = [
  {
    errorPattern: /^E_PULL_SLOW/m,
    code: 'E_PULL_SLOW',
    message: host => `${host.address} did not finish pulling the image in time`,
    hint: 'Deploy again: the machine keeps the layers that it already has. Or raise `timeouts.pull`.',
  },
  ...DOCKER_CAUSES,
  {
    errorPattern: NO_SPACE,
    code: 'E_DISK_FULL',
    // Any other path in such an error is that of a file in the image.
    message: (host, output) =>
      `The disk of ${dockerFolderIn(output) ?? "Docker's images"} on ${host.address} is too full for the image`,
    hint: 'Free some space there, and deploy again. `docker image prune --all` removes the images that no container uses. The running services were not changed.',
  },
  {
    errorPattern: /toomanyrequests|too many requests|pull rate limit/i,
    code: 'E_PULL_LIMIT',
    message: host => `The registry lets ${host.address} pull no more images for now`,
    hint: 'Write `images: { login: … }` in cluster.yaml: registries let accounts pull more. Or write `images: { over_ssh: true }` in cluster.yaml, so that one machine pulls and sends the images, or name those of a mirror in `images`. Then deploy again.',
  },
  {
    errorPattern: /\bx509: |failed to verify certificate|HTTP response to HTTPS client/i,
    code: 'E_REGISTRY',
    message: host =>
      `Docker on ${host.address} does not trust the registry of the image, or a proxy in front of it`,
    hint: `Put the certificate of its CA into /etc/docker/certs.d/REGISTRY/ca.crt there, and check the machine's clock. A registry without TLS belongs into \`insecure-registries\` of /etc/docker/daemon.json. Or ${SEND_OVER_SSH}. Then deploy again.`,
  },
  {
    errorPattern: /proxyconnect|proxy authentication required/i,
    code: 'E_REGISTRY',
    message: host =>
      `Docker on ${host.address} does not get through its proxy to the registry of the image`,
    hint: `Check the proxy that \`docker info\` shows there, and its login. Or ${SEND_OVER_SSH}. Then deploy again.`,
  },
  {
    errorPattern:
      /manifest unknown|not found: manifest|pull access denied|repository does not exist|unauthorized|: not found$|: denied\b/im,
    code: 'E_IMAGE',
    message: host => `${host.address} cannot pull the image`,
    hint: 'Check the version and `images` in cluster.yaml, and whether `images.login` or a `docker login` there opens the registry.',
  },
  {
    errorPattern:
      /timeout|deadline exceeded|no such host|name resolution|dial tcp|connection (refused|reset)|network is unreachable|\bEOF$/im,
    code: 'E_REGISTRY',
    message: host => `${host.address} cannot reach the registry of the image`,
    hint: `Connect the machine to the registry or to a mirror. Docker ignores the proxy of a shell, and takes \`proxies\` of /etc/docker/daemon.json. Or ${SEND_OVER_SSH}. Then deploy again.`,
  },
];

/** Known error output of all other operations, with what a person can do about it; the first match counts. */
const CAUSES: readonly Cause[] = [
  {
    errorPattern: /^E_FIREWALL/m,
    code: 'E_FIREWALL',
    message: host => `${host.address} cannot load its packet filter`,
    hint: `The reason is below. Make nftables or iptables work there, and deploy again. Or ${OPEN_ALL_PORTS_TEXT}.`,
  },
  {
    errorPattern: /^E_SWAP/m,
    code: 'E_SWAP',
    message: host => `The container on ${host.address} changed during this run`,
    hint: 'Deploy again: the next run makes a new plan.',
  },
  {
    errorPattern: /^E_DATA_MOVED/m,
    code: 'E_DATA_MOVED',
    message: host => `Data on ${host.address} cannot move to its new folder`,
    hint: 'The reason is below. The node keeps its old folder, which nothing has changed. Fix the reason and deploy again, or put the old folder back into cluster.yaml.',
  },
  {
    errorPattern: /^E_TMP/m,
    code: 'E_TMP',
    message: host => `Cannot create a temporary folder on ${host.address}`,
    hint: 'Check whether /tmp there is full or read-only.',
  },
  {
    errorPattern: /^E_NAME_TAKEN|is already in use by container|conflict\. the container name/im,
    code: 'E_NAME_TAKEN',
    message: host => `Another container on ${host.address} has the name that the service needs`,
    hint: 'Remove or rename that container.',
  },
  {
    errorPattern: /^E_INHIBITED/m,
    code: 'E_INHIBITED',
    message: host => `A program on ${host.address} forbids a reboot, so nothing was stopped there`,
    hint: 'It is named below. When it has ended, run this again: it continues with the remaining machines.',
  },
  {
    errorPattern: /^E_DISK_SHORT/m,
    code: 'E_DISK_SHORT',
    message: host =>
      `${host.address} has too little disk space for a copy of the metadata, which every release change needs`,
    hint: 'Free some space on the disk of the metadata folder, for example by deleting older copies beside it (`meta.copy-…`), and deploy again.',
  },
  {
    errorPattern: NO_SPACE,
    code: 'E_DISK_FULL',
    message: (host, output) =>
      `The disk of ${dockerFolderIn(output) ?? host.deploy_dir} on ${host.address} is full`,
    hint: 'Free some space there and deploy again. The running services were not changed.',
  },
  {
    errorPattern: /error while creating mount source path|bind source path does not exist/i,
    code: 'E_DOCKER',
    message: host => `Docker on ${host.address} does not see a folder that the container mounts`,
    hint: 'Docker from a snap, Docker Desktop and rootless Docker see other folders than the machine: install Docker Engine there.',
  },
  {
    errorPattern: /read-only file system/i,
    code: 'E_READ_ONLY',
    message: host =>
      `${host.deploy_dir} on ${host.address} is on a file system that is mounted read-only`,
    hint: 'See `dmesg` there for disk errors, and mount it read-write.',
  },
  ...DOCKER_CAUSES,
  {
    errorPattern: /^E_NO_AVX2/m,
    code: 'E_NO_AVX2',
    message: host =>
      `The StarRocks in the image needs instructions that the processor of ${host.address} lacks, such as AVX2`,
    hint: 'Build the image for that processor, for example with `--without-avx2`. Or give the virtual machine the processor type "host".',
  },
  {
    errorPattern: /no such image/i,
    code: 'E_IMAGE',
    message: host => `The image has gone from ${host.address} during this run`,
    hint: 'Deploy again: the next run pulls it.',
  },
  {
    errorPattern: /error setting rlimit|rlimit/i,
    code: 'E_ULIMIT',
    message: host =>
      `Docker on ${host.address} may not raise the limits that the container asks for`,
    hint: 'Lower `ulimits` in cluster.yaml, or raise the limits of the Docker service.',
  },
  {
    errorPattern: /permission denied|operation not permitted/i,
    code: 'E_PERMISSION',
    message: host =>
      `The user ${host.ssh.user} may not write ${host.deploy_dir} on ${host.address}`,
    hint: 'Log in as root, or set `ssh: { sudo: true }` in cluster.yaml: what containers write belongs to root.',
  },
];

const DETAIL_LINES = 12;

/**
 * Returns the error for a failure of the command that the user asked to run before a reboot. That command may print
 * anything, so its output is not searched for known causes.
 */
export const preRebootCommandError = (
  { address }: CompiledHost,
  code: number,
  output: string,
): DeployError =>
  new DeployError({
    code: 'E_COMMAND',
    host: address,
    message: `Your command failed on ${address} with exit code ${code}, so the machine does not reboot.`,
    hint: 'Read its last lines, fix the cause, and run this again: it continues with the remaining machines.',
    detail: output.trimEnd().split('\n').slice(-DETAIL_LINES),
  });

/**
 * Turns the output of a failed operation into an error with a hint.
 * @param step what the machine was doing: `starting starrocks-fe`
 * @param output what the operation printed, secrets already redacted
 */
export const operationError = (host: CompiledHost, step: string, output: string): DeployError =>
  explainFailure(
    { host, step, output },
    CAUSES,
    'Fix the reported error and deploy again: the next run checks the machine and continues.',
  );

/** Like `operationError`, for a failed pull: it writes nothing into deploy_dir, and only it talks to a registry. */
export const pullError = (host: CompiledHost, step: string, output: string): DeployError =>
  explainFailure(
    { host, step, output },
    PULL_CAUSES,
    `Fix the reported error, or ${SEND_OVER_SSH}. Then deploy again.`,
  );

interface Failure {
  readonly host: CompiledHost;
  readonly step: string;
  readonly output: string;
}

function explainFailure(
  { host, step, output }: Failure,
  causes: readonly Cause[],
  generalHint: string,
): DeployError {
  const lines = output
    .trim()
    .split('\n')
    .filter(line => line.trim() !== '');
  const cause = causes.find(known => known.errorPattern.test(output));
  const detail = lines.slice(-DETAIL_LINES);

  if (cause !== undefined) {
    return new DeployError({
      code: cause.code,
      host: host.address,
      step,
      message: `${cause.message(host, output)}.`,
      hint: cause.hint,
      detail,
    });
  }

  return new DeployError({
    code: 'E_OPERATION',
    host: host.address,
    step,
    message: `${step.charAt(0).toUpperCase()}${step.slice(1)} failed on ${host.address}: ${lines.at(-1)?.slice(0, 300) ?? 'it did not say why'}.`,
    hint: generalHint,
    detail,
  });
}
