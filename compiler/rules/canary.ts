import { plural } from '../base/message-text.ts';
import type { ClusterYamlFinding, MessageAndHint } from '../diagnostics/diagnostic.ts';
import { compareReleases, isRelease, releaseOfImage, seriesOf } from '../releases/release-table.ts';
import { rollbackConsent, UPDATE_PROGRAM } from '../releases/unknown-series.ts';
import {
  directVersionChangeObstacle,
  isKnownToBeReleased,
  isOverruled,
  lowestDowngradeTarget,
  metadataObstacle,
  settingsBlockingDowngrade,
} from '../releases/upgrade-path.ts';
import { confValueText } from '../schema/settings.ts';
import type { Located } from '../source/node.ts';
import { allAddressesValid, checkAddressIsListedInHosts } from './addresses.ts';
import {
  storageBackendsOfHost,
  type UnvalidatedCluster,
  type UnvalidatedHost,
} from './unvalidated-cluster.ts';

/** Returns the release of the canary on this host; undefined if its BEs run `starrocks.version`. */
export function canaryReleaseOn(
  { address }: UnvalidatedHost,
  { starrocks: { version, canary } }: UnvalidatedCluster,
): string | undefined {
  const isListed =
    address !== undefined && canary.hosts.some(host => host?.value === address.value);
  const release = canary.version?.value;
  return isListed && release !== version?.value ? release : undefined;
}

/**
 * Returns the canary's image: the one that it names, or else the image of the other BEs with the canary's release in its
 * tag. Returns null if that tag does not begin with `starrocks.version`, or if a digest pins the image.
 */
export function canaryImageOf(
  backendImage: string,
  { starrocks: { version, canary } }: UnvalidatedCluster,
): string | null {
  if (canary.image !== undefined) return canary.image.value;
  if (version === undefined || backendImage.includes('@')) return null;
  if (releaseOfImage(backendImage) !== version.value) return null;

  const tagStart = backendImage.lastIndexOf(':') + 1;
  const suffix = backendImage.slice(tagStart + version.value.length);
  return `${backendImage.slice(0, tagStart)}${canary.version?.value}${suffix}`;
}

/** The canary's release, with its place, and the release of all other nodes. */
interface Releases {
  readonly canary: Located<string>;
  readonly others: string;
}

/** Refuses a canary that StarRocks does not support beside the other nodes, or that could not be taken back. */
export function checkCanary(draft: UnvalidatedCluster): ClusterYamlFinding[] {
  const canary = draft.starrocks.canary.version;
  const others = draft.starrocks.version?.value ?? '';
  if (canary === undefined || !isRelease(canary.value) || !isRelease(others)) return [];
  if (canary.value === others) return [promotedNotice(canary, draft)];

  const releases = { canary, others };
  const obstacle = whyUnsupported(releases) ?? whyNoWayBack(releases, draft);
  const errors: ClusterYamlFinding[] = [
    ...(obstacle === null ? [] : [{ code: 'E_CANARY' as const, at: canary.at, ...obstacle }]),
    ...draft.starrocks.canary.hosts.flatMap(entry => (entry ? checkHost(entry, draft) : [])),
    ...refuseIrreversibleSettings(releases, draft),
    ...refuseUnknownImage(releases, draft),
  ];
  return errors.length > 0 ? errors : warnOfShare(draft);
}

function promotedNotice(
  { value, at }: Located<string>,
  { starrocks, images }: UnvalidatedCluster,
): ClusterYamlFinding {
  const image = starrocks.canary.image?.value;
  const keepImage =
    image === undefined || image === images.be?.value
      ? ''
      : ` Its machines restart, unless \`images.be\` is ${image}.`;
  const message = `The canary is promoted: \`starrocks.version\` is ${value} too.`;
  return { code: 'N_CANARY_PROMOTED', at, message, hint: `You can delete \`canary\`.${keepImage}` };
}

/** StarRocks supports the mix of releases that an upgrade goes through: BEs first, by at most one series (upgrade.md). */
function whyUnsupported({ canary, others }: Releases): MessageAndHint | null {
  if (compareReleases(canary.value, others) < 0)
    return {
      message: `The canary's release ${canary.value} is older than \`starrocks.version\` ${others}, and StarRocks supports no BE that is older than its FEs.`,
      hint: `Write a release after ${others}, or delete \`canary\`.`,
    };

  const obstacle = directVersionChangeObstacle('be', others, canary.value);
  if (obstacle === null) return null;

  return {
    message: `A canary of ${canary.value} cannot run beside ${others}: ${obstacle.why}.`,
    hint: `Delete \`canary\`, and upgrade all nodes first. ${obstacle.advice}`,
  };
}

/**
 * A BE can always go back by a patch. Between two series, StarRocks names the limits of a downgrade for the whole cluster,
 * and promises no more for a single BE.
 */
function whyNoWayBack(
  { canary, others }: Releases,
  { accept_warnings }: UnvalidatedCluster,
): MessageAndHint | null {
  if (seriesOf(canary.value) === seriesOf(others)) return null;

  const obstacle = metadataObstacle(canary.value, others);
  const accepted = accept_warnings.flatMap(entry => entry?.value ?? []);
  if (obstacle === null || isOverruled(obstacle, accepted)) return null;

  const noWayBack = `A canary of ${canary.value} has no way back to ${others}`;
  const lowest = lowestDowngradeTarget(others, canary.value);
  if (lowest !== null)
    return {
      message: `${noWayBack}: StarRocks supports that downgrade only to ${lowest} and later.`,
      hint: isKnownToBeReleased(lowest)
        ? `Upgrade \`starrocks.version\` to ${lowest} or a later release of ${seriesOf(lowest)} first.`
        : `${lowest} is announced, but may not be released yet. Once it is, upgrade \`starrocks.version\` to it first. Until then, delete \`canary\`, and try ${canary.value} on a test cluster.`,
    };

  const hint =
    obstacle.consent === undefined
      ? 'Delete `canary`, and try the release on a test cluster.'
      : `${UPDATE_PROGRAM} Or, if the release notes of ${seriesOf(canary.value)} allow a downgrade to ${others}, add \`${rollbackConsent(canary.value)}\` to \`accept_warnings\`.`;
  return { message: `${noWayBack}: ${obstacle.why}.`, hint };
}

function checkHost(entry: Located<string>, draft: UnvalidatedCluster): ClusterYamlFinding[] {
  const refusal = { code: 'E_CANARY' as const, yamlKeyPath: 'starrocks.canary.hosts' };
  const hint = 'Write the address of a host that has a BE or a compute node.';
  const unlisted = checkAddressIsListedInHosts(entry, draft, refusal);
  if (unlisted.length > 0) return unlisted.map(finding => ({ ...finding, hint }));

  const host = draft.hosts.find(({ address }) => address?.value === entry.value);
  if (host === undefined || host.be.length > 0) return [];

  const message = `${entry.value} has no BE and no compute node, and an FE is never a canary.`;
  return [{ code: 'E_CANARY', at: entry.at, message, hint }];
}

const canaryHostsOf = (draft: UnvalidatedCluster): UnvalidatedHost[] =>
  draft.hosts.filter(host => canaryReleaseOn(host, draft) !== undefined);

function refuseIrreversibleSettings(
  { canary, others }: Releases,
  draft: UnvalidatedCluster,
): ClusterYamlFinding[] {
  const irreversible = settingsBlockingDowngrade(canary.value, others);

  // Before a downgrade, a deploy looks for such a line in the files of all machines.
  return draft.hosts
    .flatMap(({ be_conf }) => be_conf)
    .filter(line =>
      irreversible.some(
        ({ name, value }) => name === line.name && value === confValueText(line.value),
      ),
    )
    .map(({ name, key }) => ({
      code: 'E_CANARY',
      at: key,
      message: `With \`${name}\`, the canary writes data that ${others} cannot read, so it has no way back.`,
      hint: 'Delete the line until the canary is promoted.',
    }));
}

function refuseUnknownImage({ canary }: Releases, draft: UnvalidatedCluster): ClusterYamlFinding[] {
  const image = draft.images.be;
  if (image === undefined || canaryImageOf(image.value, draft) !== null) return [];

  return [
    {
      code: 'E_CANARY',
      at: image.at,
      message: `The name of the canary's image does not follow from \`${image.value}\`.`,
      hint: `Name your BE image of ${canary.value} in \`starrocks.canary.image\`.`,
    },
  ];
}

/**
 * Warns if the other nodes cannot carry on without the canary. A load needs the majority of a tablet's replicas, and
 * StarRocks puts each replica on another machine.
 */
function warnOfShare(draft: UnvalidatedCluster): ClusterYamlFinding[] {
  const at = draft.starrocks.canary.hosts[0]?.at;
  if (at === undefined || !allAddressesValid(draft.hosts)) return [];

  const canaryHosts = canaryHostsOf(draft);
  const warn = (message: string, hint: string): ClusterYamlFinding[] => [
    { code: 'W_CANARY', at, message, hint },
  ];

  const countStoring = (hosts: readonly UnvalidatedHost[]): number =>
    hosts.filter(host => storageBackendsOfHost(host).length > 0).length;
  const canaries = countStoring(canaryHosts);
  const otherMachines = countStoring(draft.hosts) - canaries;
  const replicas = draft.default_replication_num.value;
  const majority = Math.floor(replicas / 2) + 1;

  if (canaries >= majority) {
    const holds = replicas - otherMachines >= majority ? 'holds' : 'may hold';
    const share =
      replicas === 1 ? 'the only replica' : `the majority of the ${plural(replicas, 'replica')}`;
    return warn(
      `The canary ${holds} ${share} of a tablet. If its release fails, loads into that table fail too.`,
      majority === 1
        ? 'Give the tables three replicas first, or take a backup.'
        : `Name at most ${plural(majority - 1, 'machine')} with a BE.`,
    );
  }

  const hasOtherBackend = draft.hosts.some(
    host => host.be.length > 0 && !canaryHosts.includes(host),
  );
  return hasOtherBackend
    ? []
    : warn(
        'The canary has every compute node. If its release fails, no query runs.',
        'Name fewer machines.',
      );
}
