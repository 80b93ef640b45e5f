/**
 * Writes and reads what an FE's machine knows about the releases of the cluster. All files are in format 1:
 *
 *   state/fe/image-guard              format 1, own true|false, and perhaps: writer RELEASE
 *   state/fe/canary                   format 1, release RELEASE, for each machine: host ADDRESS, and perhaps: worse SENTENCE
 *   META/image/starrocks-ha.release   format 1, newest RELEASE
 */

import type {
  FeData,
  FeState,
  ImageGuard,
  MetadataCopy,
} from '../../../planner/world/disks/node-data.ts';
import type { CanaryRecord } from '../../../planner/world/releases/canary-verdict.ts';

const RELEASE = String.raw`\d+\.\d+\.\d+(?:-rc\d+)?`;

export const imageGuardLines = ({ own_setting, newer_writer }: ImageGuard): string[] => [
  'format 1',
  `own ${own_setting}`,
  ...(newer_writer === undefined ? [] : [`writer ${newer_writer}`]),
];

export const newestReleaseLines = (release: string): string[] => ['format 1', `newest ${release}`];

export const canaryLines = ({ version, hosts, was_worse = [] }: CanaryRecord): string[] => [
  'format 1',
  `release ${version}`,
  ...hosts.map(address => `host ${address}`),
  ...was_worse.map(reason => `worse ${reason}`),
];

const releaseAfter = (words: string, text: string): string | undefined =>
  new RegExp(`^${words} (${RELEASE})$`, 'm').exec(text)?.[1];

/** @param text the FE's facts from observe.sh. The start script obeys the file whatever it holds, so any file counts. */
export function parseImageGuard(
  text: string,
): Pick<FeState, 'image_guard' | 'has_written_under_guard'> {
  if (!/^guarded$/m.test(text)) return {};

  const newer_writer = releaseAfter('guard writer', text);
  const own_setting = /^guard own true$/m.test(text);
  return {
    image_guard: { own_setting, ...(newer_writer !== undefined && { newer_writer }) },
    ...(/^has-written$/m.test(text) && { has_written_under_guard: true }),
  };
}

/** @param text the FE's facts from observe.sh */
export function parseCanary(text: string): Pick<FeState, 'canary'> {
  const version = releaseAfter('canary release', text);
  const hosts = [...text.matchAll(/^canary host ([\w.:-]+)$/gm)].flatMap(match => match[1] ?? []);
  const was_worse = [...text.matchAll(/^canary worse ([ -~]+)$/gm)].flatMap(
    match => match[1] ?? [],
  );
  if (version === undefined) return {};

  return { canary: { version, hosts, ...(was_worse.length > 0 && { was_worse }) } };
}

/** @param text the FE's facts from observe.sh */
export function parseReleaseHistory(
  text: string,
  metadata: Pick<FeData, 'cluster_id' | 'image_journal_id'>,
): Pick<FeData, 'metadata_copies' | 'newest_release_run'> {
  const newest_release_run = releaseAfter('ran newest', text);

  // A copy of another cluster, or one with a later image, says nothing about the past of this metadata.
  const metadata_copies = parseCopies(text, metadata.cluster_id).filter(
    copy => (copy.image_journal_id ?? -1) <= (metadata.image_journal_id ?? -1),
  );

  return {
    ...(metadata_copies.length > 0 && { metadata_copies }),
    ...(newest_release_run !== undefined && { newest_release_run }),
  };
}

function parseCopies(text: string, clusterId: string | null): MetadataCopy[] {
  const [, ...copyTexts] = text.split(/^copy-name /m);

  return copyTexts.flatMap(copyText => {
    const release = new RegExp(`^\\d{8}T\\d{6}Z-(${RELEASE})\n`).exec(copyText)?.[1];
    const isOfCluster = /^copy-version clusterId=([0-9-]*)/m.exec(copyText)?.[1] === clusterId;
    if (release === undefined || !isOfCluster) return [];

    const image = /^copy-image (\d+)$/m.exec(copyText)?.[1];
    return { release, image_journal_id: image === undefined ? null : Number(image) };
  });
}
