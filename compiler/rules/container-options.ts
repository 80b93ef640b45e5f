import { isHostName, isIpv4, shortIpv6 } from '../contract/address.ts';
import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import { schemaDefinitions } from '../schema/cluster-yaml.ts';
import { confValueText } from '../schema/settings.ts';
import { type Located, textValue } from '../source/node.ts';
import { correctAddressTypo } from './addresses.ts';
import {
  checkEachHost,
  type UnvalidatedCluster,
  type UnvalidatedHost,
} from './unvalidated-cluster.ts';

/**
 * Refuses CPU sets, users and limits that are well-formed, but with which the container or its node would not start.
 */
export const checkContainerLimits = (draft: UnvalidatedCluster): ClusterYamlFinding[] =>
  checkEachHost(draft, host => [
    ...checkCpuOrNodeSet(host.resources.memory_nodes, NUMA_NODES),
    ...host.be.flatMap(({ cpuset, memory_nodes }) => [
      ...checkCpuOrNodeSet(cpuset, CPUS),
      ...checkCpuOrNodeSet(memory_nodes, NUMA_NODES),
    ]),
    ...checkOwner(host.run_as),
    ...checkOpenFiles(host),
  ]);

/** The most CPUs and NUMA nodes that a Linux kernel can support (NR_CPUS and MAX_NUMNODES). */
const CPUS = { name: 'CPU', count: 8192 };
const NUMA_NODES = { name: 'NUMA node', count: 1024 };

function checkCpuOrNodeSet(
  set: Located<string> | undefined,
  { name, count }: typeof CPUS,
): ClusterYamlFinding[] {
  if (set === undefined || !new RegExp(schemaDefinitions.cpuset.pattern).test(set.value)) return [];

  const refuse = (message: string, hint: string): ClusterYamlFinding[] => [
    { code: 'E_RANGE', at: set.at, message, hint },
  ];

  for (const range of set.value.split(',')) {
    const [from = 0, to = from] = range.split('-').map(Number);
    if (Math.max(from, to) >= count)
      return refuse(
        `No machine has a ${name} ${Math.max(from, to)}: Linux counts them from 0 to at most ${count - 1}.`,
        'Write their numbers as `lscpu` lists them, not a bit mask.',
      );
    if (from > to)
      return refuse(
        `The range ${range} ends before it begins.`,
        `Write ${to}-${from} in its place.`,
      );
  }

  return [];
}

/** The largest user or group id. `chown` reads the next number as "no id". */
const LARGEST_ID = 2 ** 32 - 2;

/** Matches an owner that has a name instead of a number: `deploy`, `deploy:staff` or `1000:staff`. */
const OWNER_BY_NAME = /^(?=(.*:)?[a-z_])\w[\w.-]*(:\w[\w.-]*)?$/i;

function checkOwner(owner: Located<string> | undefined): ClusterYamlFinding[] {
  if (owner === undefined) return [];

  const [user = '', group] = owner.value.split(':');
  if (/^(root|0)(:(root|0))?$/.test(owner.value)) {
    const hint = 'Delete `run_as`, and write it only at the machines that need another user.';
    return [
      {
        code: 'E_FORMAT',
        at: owner.at,
        message: 'StarRocks runs as root unless `run_as` names another user.',
        hint,
      },
    ];
  }

  if (OWNER_BY_NAME.test(owner.value)) {
    const message =
      'A container does not know the users and groups of its machine: there, a name is missing or has another number.';
    const hint = `Write the numbers that \`id ${user}\` prints on the machine, such as \`1000${group === undefined ? '' : ':1000'}\`.`;
    return [{ code: 'E_FORMAT', at: owner.at, message, hint }];
  }

  const hasIdOutOfRange = owner.value.split(':').some(id => Number(id) > LARGEST_ID);
  if (!hasIdOutOfRange) return [];

  const message = `Linux has no user and no group above ${LARGEST_ID}.`;
  return [
    {
      code: 'E_RANGE',
      at: owner.at,
      message,
      hint: 'Write the numbers that `id -u` and `id -g` print.',
    },
  ];
}

/**
 * The be.conf key, and its default, for the lowest limit of open files with which a BE starts (config.h,
 * storage_engine.cpp).
 */
const MIN_OPEN_FILES = { key: 'min_file_descriptor_number', byDefault: 60_000 };

function checkOpenFiles({
  be,
  be_secrets,
  ulimits: { nofile },
}: UnvalidatedHost): ClusterYamlFinding[] {
  const { key, byDefault } = MIN_OPEN_FILES;
  // Skip the check if `be_secrets` sets the minimum, because its value is then known only at deploy time.
  if (be_secrets.some(({ name }) => name === key)) return [];

  const limit = nofile?.value ?? schemaDefinitions.ulimits.properties.nofile.default;
  return be.flatMap(({ conf }): ClusterYamlFinding[] => {
    const line = conf.find(({ name }) => name === key);
    const minimum = line === undefined ? byDefault : Number(confValueText(line.value));
    const at = (nofile ?? line?.value)?.at;
    const isTooLow = limit < minimum;
    if (at === undefined || !isTooLow) return [];

    const message = `A BE does not start with fewer than ${minimum} open files, and \`ulimits.nofile\` is ${limit}.`;
    const hint = `Raise it. If the machine allows no more, write \`${key}: ${limit}\` under \`be_conf\`.`;
    return [{ code: 'E_RANGE', at, message, hint }];
  });
}

const isIp = (written: string): boolean => isIpv4(written) || shortIpv6(written) !== undefined;

/** Checks the lines that the containers get in /etc/hosts. */
export const checkExtraHosts = (draft: UnvalidatedCluster): ClusterYamlFinding[] =>
  checkEachHost(draft, ({ extra_hosts }) =>
    extra_hosts.flatMap(({ name, key, value }): ClusterYamlFinding[] => {
      const address = textValue(value)?.value ?? '';
      const refuse = (
        at: ClusterYamlFinding['at'],
        message: string,
        hint: string,
      ): ClusterYamlFinding[] => [{ code: 'E_EXTRA_HOSTS', at, message, hint }];

      if (isIp(name) && address !== '')
        return refuse(
          key,
          `\`${name}\` is an address, not a name.`,
          `Write \`${address}: ${name}\`.`,
        );
      if (!isHostName(name))
        return refuse(
          key,
          `\`${name}\` is not a host name.`,
          'Write one name, such as `namenode.internal`.',
        );
      if (name.toLowerCase() === 'localhost')
        return refuse(
          key,
          '`localhost` is the container itself, which its health check asks.',
          'Delete the line.',
        );
      if (address === '' || isIp(address)) return [];

      const correction =
        correctAddressTypo(address)?.address ?? 'the address that the name stands for';
      return refuse(value.at, `\`${address}\` is not an IP address.`, `Write ${correction}.`);
    }),
  );
