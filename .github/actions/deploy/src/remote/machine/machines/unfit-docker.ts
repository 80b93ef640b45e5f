import type { CompiledHost } from '#compiler/contract/cluster-json.ts';
import { allServicesOf } from '../../../planner/world/nodes/placement.ts';

/** Why a machine's Docker installation cannot run the cluster although it responds, and how to fix that. */
interface Unfit {
  readonly reason: string;
  readonly fix: string;
}

export interface DockerFacts {
  /** DockerRootDir, Name, OperatingSystem and SecurityOptions of `docker info`, a line each. */
  readonly dockerInfoOutput: string;
  /** The machine's own name. */
  readonly hostname: string;
  /** The daemon that the docker command talks to, such as `unix:///var/run/docker.sock`. */
  readonly daemonEndpoint: string;
  /**
   * Whether a StarRocks container has already started on the machine. If so, its kind of Docker (snap, rootless, …)
   * evidently works and is not checked.
   */
  readonly hasRunStarRocks: boolean;
}

const INSTALL = 'Install Docker Engine there: https://docs.docker.com/engine/install/';

/** The only folders that Docker from a snap can see. */
const SEEN_BY_SNAP = /^\/(home|media|mnt|run\/media|var\/snap\/docker)\//;

/** The kinds of Docker installation that may be unable to run the cluster, each with a pattern for `docker info`. */
const KINDS: readonly {
  readonly dockerInfoPattern: RegExp;
  readonly whyUnfit: (host: CompiledHost) => Unfit | null;
}[] = [
  {
    dockerInfoPattern: /\/var\/snap\//,
    whyUnfit: host => {
      const hiddenFolder = foldersOf(host).find(folder => !SEEN_BY_SNAP.test(folder));
      if (hiddenFolder === undefined) return null;

      return {
        reason: `it is Docker from Ubuntu's snap, which cannot see ${hiddenFolder}`,
        fix: `${INSTALL} (docker-ce), in place of the snap. Or put deploy_dir and all data folders below /home.`,
      };
    },
  },
  {
    dockerInfoPattern: /name=rootless|\/\.local\/share\/docker/,
    whyUnfit: () => ({
      reason: 'it is rootless Docker, whose containers cannot use the network of the machine',
      fix: `${INSTALL}. Then log in as root, or write \`ssh: { sudo: true }\`.`,
    }),
  },
  {
    dockerInfoPattern: /name=userns|\/\d{4,}\.\d{4,}\b/,
    whyUnfit: () => ({
      reason:
        'it has `userns-remap`, with which containers can neither use the network of the machine nor write its folders',
      fix: 'Take `userns-remap` out of /etc/docker/daemon.json there, and restart Docker.',
    }),
  },
  {
    dockerInfoPattern: /\/containers\/storage/,
    whyUnfit: () => ({ reason: 'podman answers in its place', fix: INSTALL }),
  },
  {
    dockerInfoPattern: /Docker Desktop/,
    whyUnfit: () => ({
      reason: 'it is Docker Desktop, whose containers run in a virtual machine',
      fix: `${INSTALL}. Then run \`docker context use default\`.`,
    }),
  },
];

/** Returns why this Docker cannot run the machine's services; null if no reason is known. */
export function whyDockerIsUnfit(
  host: CompiledHost,
  { dockerInfoOutput, hostname, daemonEndpoint, hasRunStarRocks }: DockerFacts,
): Unfit | null {
  const kind = hasRunStarRocks
    ? undefined
    : KINDS.find(({ dockerInfoPattern }) => dockerInfoPattern.test(dockerInfoOutput));
  if (kind !== undefined) return kind.whyUnfit(host);

  const [, name = ''] = /^name (.+)$/m.exec(dockerInfoOutput) ?? [];
  // Compare hostnames only if docker talks to a remote endpoint, because a local daemon may have its own hostname.
  const isLocalEndpoint = /^(unix:|$)/.test(daemonEndpoint);
  if (isLocalEndpoint || name === '' || hostname === '' || name === hostname) return null;

  return {
    reason: `the command docker reaches the Docker of another machine, ${name}`,
    fix: 'Take DOCKER_HOST out of the environment there (/etc/environment), or run `docker context use default`.',
  };
}

const foldersOf = (host: CompiledHost): string[] => [
  host.deploy_dir,
  ...allServicesOf(host).flatMap(service =>
    'data' in service ? [service.data] : service.folders.map(folder => folder.host),
  ),
];
