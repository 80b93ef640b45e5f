import { shortIpv6, splitPort } from '../contract/address.ts';
import type { RegistryLogin } from '../contract/cluster-json.ts';
import type { ClusterYamlFinding } from '../diagnostics/diagnostic.ts';
import { auxiliaryServiceKinds } from '../monitoring/service-kinds.ts';
import { releaseClaimedByTag } from '../releases/image-names.ts';
import {
  findReleaseSeries,
  isAtLeast,
  OLDEST_TESTED_SERIES,
  RECOMMENDED_RELEASE,
  seriesAroundGap,
  seriesOf,
  UNUSABLE_RELEASES,
} from '../releases/release-table.ts';
import { type ClusterValues, topLevelSchemas } from '../schema/cluster-yaml.ts';
import { childNode, type Located, type YamlNode } from '../source/node.ts';
import { isMachineAddress } from './addresses.ts';
import type { UnvalidatedCluster } from './unvalidated-cluster.ts';

/**
 * Returns a release to suggest for an invalid version: the newest patch of the same minor version, because another
 * minor version would be an unwanted upgrade. Falls back to the recommended release.
 */
function suggestRelease(text: string): string {
  const [, major, minor] = /(\d+)\.(\d+)/.exec(text) ?? [];
  return findReleaseSeries(`${Number(major)}.${Number(minor)}`)?.newestPatch ?? RECOMMENDED_RELEASE;
}

/** Returns the version as it was written if YAML has read it as a number, as it does `4.0`. */
function versionWrittenAsNumber(mapping: YamlNode | undefined): Located<string> | undefined {
  const node = childNode(mapping, 'version');
  return node?.kind === 'scalar' && typeof node.value === 'number'
    ? { value: node.sourceText, at: node.at }
    : undefined;
}

export function checkVersion({ root, starrocks }: UnvalidatedCluster): ClusterYamlFinding[] {
  const mapping = childNode(root, 'starrocks');
  const versions = [
    starrocks.version ?? versionWrittenAsNumber(mapping),
    starrocks.canary.version ?? versionWrittenAsNumber(childNode(mapping, 'canary')),
  ];
  return versions.flatMap(version => (version === undefined ? [] : checkRelease(version)));
}

function checkRelease({ value, at }: Located<string>): ClusterYamlFinding[] {
  if (/latest/i.test(value)) {
    return [
      {
        code: 'E_VERSION',
        at,
        message: `\`${value}\` is a new release every month, so nodes would upgrade unplanned.`,
        hint: `Write the exact release, for example \`${suggestRelease(value)}\`.`,
      },
    ];
  }

  const match = /^v?(\d+)\.(\d+)\.(\d+)(-rc\d+)?$/.exec(value);
  const plainVersion = value.replace(/^v/, '').replaceAll(/(?<=^|\.)0+(?=\d)/g, '');
  if (match === null || value !== plainVersion) {
    const hint =
      match === null
        ? `Write three numbers, for example \`${suggestRelease(value)}\`.`
        : `Write \`${plainVersion}\`.`;
    return [{ code: 'E_VERSION', at, message: `\`${value}\` is not a StarRocks version.`, hint }];
  }

  const gap = seriesAroundGap(value);
  if (gap !== null) {
    const [older, newer] = gap;
    return [
      {
        code: 'E_VERSION',
        at,
        message: `There is no StarRocks ${seriesOf(value)}: the series after ${older.name} is ${newer.name}.`,
        hint: `Write \`${older.newestPatch}\` or \`${newer.newestPatch}\`.`,
      },
    ];
  }

  const unusable = UNUSABLE_RELEASES.get(value);
  if (unusable !== undefined) {
    return [
      {
        code: 'E_VERSION_WITHDRAWN',
        at,
        message: `StarRocks ${value} ${unusable.why}.`,
        hint: `Write \`${unusable.replacementRelease}\` or a later one.`,
      },
    ];
  }

  if (isAtLeast(value, `${OLDEST_TESTED_SERIES}.0`)) return [];

  return [
    {
      code: 'W_VERSION_UNTRIED',
      at,
      message: `StarRocks ${value} is older than ${OLDEST_TESTED_SERIES}, the oldest tested release.`,
      hint: `Use \`${RECOMMENDED_RELEASE}\` for a new cluster.`,
    },
  ];
}

/**
 * An image reference. Digits after a colon are a registry's port only if a `/` follows: `k:2` has the tag 2. An IPv6
 * registry is in brackets.
 */
const IMAGE_REFERENCE =
  /^(?<name>(?:[A-Za-z0-9][A-Za-z0-9._-]*|\[[0-9A-Fa-f:]+\](?=(?::\d+)?\/))(?:(?::\d+)?(?:\/[A-Za-z0-9][A-Za-z0-9._-]*)+)?)(?::(?<tag>\w[\w.-]{0,127}))?(?:@(?<digest>sha256:[0-9a-f]{64}))?$/;

/**
 * Converts `images.login` to its entry in cluster.json. Returns null if the user or the password is missing.
 * @param registry null for Docker Hub
 */
export function registryLoginOf(
  registry: string | null,
  { user, password }: ClusterValues['images']['login'],
): RegistryLogin | null {
  if (user === null || password === null) return null;

  return { registry: registry?.split('/')[0] ?? 'docker.io', user, password_env: password };
}

/**
 * Checks the name of a registry. Docker takes the first part of an image name for a registry only if it is `localhost`,
 * or has a dot, a port or a capital.
 */
function checkRegistry(registry: Located<string> | undefined): ClusterYamlFinding[] {
  if (
    registry === undefined ||
    !new RegExp(topLevelSchemas.images.properties.registry.pattern).test(registry.value)
  )
    return [];

  const refuse = (message: string, hint: string): ClusterYamlFinding[] => [
    { code: 'E_IMAGE', at: registry.at, message, hint },
  ];

  const [server = ''] = registry.value.split('/');
  if (!/[.:A-Z]|^localhost$/.test(server))
    return refuse(
      `Without a dot or a port, Docker takes \`${server}\` for a name on Docker Hub, and not for a registry.`,
      `Write its whole name, or add its port: \`${server}:443\`.`,
    );

  const { host, port = '443' } = splitPort(server);
  if (Number(port) < 1 || Number(port) > 65_535)
    return refuse(`${port} is not a port.`, 'Write one from 1 to 65535.');

  const isIpv6InBrackets = shortIpv6(/^\[(.*)\]$/.exec(host)?.[1] ?? '') !== undefined;
  if (isMachineAddress(host) || host === 'localhost' || isIpv6InBrackets) return [];
  return refuse(
    `\`${host}\` is neither an IP address nor a host name.`,
    'For example `mirror.internal:5000`.',
  );
}

/** Refuses `login` together with `over_ssh`, where only the deploying machine pulls, with its own Docker login. */
function checkLogin({ login, over_ssh }: UnvalidatedCluster['images']): ClusterYamlFinding[] {
  const at = login.user?.at;
  if (at === undefined || !over_ssh?.value) return [];

  const message =
    'With `over_ssh`, only the machine that runs the deploy pulls images, and `login` is for the others.';
  return [
    {
      code: 'E_IMAGE',
      at,
      message,
      hint: 'Delete `login`, and run `docker login` on that machine.',
    },
  ];
}

/** Refuses an image without a fixed release, because it would upgrade a node at the node's next restart. */
export function checkImages({
  images,
  starrocks: { version, canary },
}: UnvalidatedCluster): ClusterYamlFinding[] {
  const nodeImages = [images.fe, images.be].flatMap(image => image ?? []);
  const toolImages = auxiliaryServiceKinds.flatMap(name => {
    const image = images[name];
    const [example] = topLevelSchemas.images.properties[name].examples;
    return image === undefined ? [] : [{ image, release: example?.replace(/.*:/, '') ?? '' }];
  });
  const canaryImages = canary.image === undefined ? [] : [canary.image];
  const allImages = [...nodeImages, ...canaryImages, ...toolImages.map(({ image }) => image)];

  return [
    ...nodeImages.flatMap(image => checkImage(image, version?.value, 'starrocks.version')),
    ...canaryImages.flatMap(image =>
      checkImage(image, canary.version?.value, 'starrocks.canary.version'),
    ),
    ...checkImageRole(images.fe, 'fe', 'be'),
    ...checkImageRole(images.be, 'be', 'fe'),
    ...checkImageRole(canary.image, 'be', 'fe'),
    ...toolImages.flatMap(({ image, release }) => checkReference(image, release)),
    ...(images.over_ssh?.value ? allImages.flatMap(refuseDigestOverSsh) : []),
    ...checkLogin(images),
    ...checkRegistry(images.registry),
  ];
}

/**
 * Warns if the FE's image is named like a BE image, or the reverse. StarRocks' own images have the role in their name,
 * as in `starrocks/be-ubuntu`.
 */
function checkImageRole(
  image: Located<string> | undefined,
  service: string,
  otherService: string,
): ClusterYamlFinding[] {
  const path = IMAGE_REFERENCE.exec(image?.value ?? '')?.groups?.['name'] ?? '';
  const name = path.slice(path.lastIndexOf('/') + 1);
  const isNamedFor = (role: string): boolean => new RegExp(`(^|[._-])${role}([._-]|$)`).test(name);
  if (image === undefined || !isNamedFor(otherService) || isNamedFor(service)) return [];

  const message = `\`${name}\` looks like the image of the ${otherService.toUpperCase()}s, but this one is for the ${service.toUpperCase()}s.`;
  const hint = 'If it holds both, leave it.';
  return [{ code: 'W_IMAGE_SERVICE', at: image.at, message, hint }];
}

/**
 * Refuses an image digest with `over_ssh`: an image that Docker loads from a file keeps its tag, but not its digest.
 */
function refuseDigestOverSsh({ value, at }: Located<string>): ClusterYamlFinding[] {
  if (!value.includes('@')) return [];

  const message =
    'An image that travels over SSH loses its digest, and machines would not find it.';
  return [
    {
      code: 'E_IMAGE',
      at,
      message,
      hint: 'Name it by its tag alone: the deploy compares its layers.',
    },
  ];
}

/**
 * Checks the form of an image reference.
 * @param release the tag to propose where there is none
 */
function checkReference({ value, at }: Located<string>, release: string): ClusterYamlFinding[] {
  const parts = IMAGE_REFERENCE.exec(value)?.groups;
  if (parts === undefined) {
    return [
      {
        code: 'E_IMAGE',
        at,
        message: `\`${value}\` is not an image reference.`,
        hint: 'Write `name:tag`, `name@sha256:…` or `name:tag@sha256:…`.',
      },
    ];
  }

  const { name = '', tag, digest } = parts;
  const isImageId = /^(sha256$|[0-9a-f]{12}$|[0-9a-f]{64}$)/.test(name);
  if (isImageId)
    return [
      {
        code: 'E_IMAGE',
        at,
        message: `\`${value.slice(0, 60)}\` is the id of an image, which no registry knows.`,
        hint: 'Write `name:tag`, or `name@sha256:…` with the digest that `docker images --digests` shows.',
      },
    ];
  if (tag === undefined && digest === undefined) {
    return [
      {
        code: 'E_IMAGE',
        at,
        message: `\`${value}\` has neither a tag nor a digest, which means \`latest\`.`,
        hint: `Write \`${value}:${release}\`.`,
      },
    ];
  }
  if (tag !== undefined && digest === undefined && /(^|-)latest$/i.test(tag)) {
    return [
      {
        code: 'E_IMAGE',
        at,
        message: `The tag \`${tag}\` is a new release every month, so nodes would upgrade unplanned.`,
        hint: 'Write the exact release as the tag, or add a digest.',
      },
    ];
  }
  return [];
}

/** Matches `starrocks/allin1-ubuntu` and `allin1-ubi`, also in a mirror. Their programs are in /data/deploy/starrocks. */
const ALL_IN_ONE = /(^|\/)allin1-(ubuntu|ubi)[:@]/;

function checkImage(
  image: Located<string>,
  version: string | undefined,
  versionKey: string,
): ClusterYamlFinding[] {
  const malformed = checkReference(image, version ?? RECOMMENDED_RELEASE);
  if (malformed.length > 0) return malformed;

  const { value, at } = image;
  if (ALL_IN_ONE.test(value)) {
    return [
      {
        code: 'E_IMAGE',
        at,
        message:
          "This is the image of StarRocks' quick start. It has nothing in /opt/starrocks, so no node would start.",
        hint: 'Delete it. By default, FEs run `starrocks/fe-ubuntu` and BEs `starrocks/be-ubuntu`.',
      },
    ];
  }

  const release = releaseClaimedByTag(value);
  const unusable = UNUSABLE_RELEASES.get(release ?? '');
  if (unusable !== undefined && release !== version) {
    return [
      {
        code: 'E_VERSION_WITHDRAWN',
        at,
        message: `The image is tagged ${release}, and StarRocks ${release} ${unusable.why}.`,
        hint: `Use \`${unusable.replacementRelease}\` or a later one.`,
      },
    ];
  }

  if (version === undefined || release === null || release === version) return [];
  return [
    {
      code: 'W_IMAGE_VERSION',
      at,
      message: `The image is tagged ${release}, but \`${versionKey}\` is ${version}.`,
      hint: 'Write the same release in both places: a deploy is refused if the image brings another one.',
    },
  ];
}
