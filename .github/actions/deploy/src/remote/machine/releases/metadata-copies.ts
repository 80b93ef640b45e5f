import type { FeData, MetadataCopy } from '../../../planner/world/disks/node-data.ts';
import { RECORDED_RELEASE } from '../../../planner/world/machines/node-records.ts';

/**
 * Reads the copies of an FE's metadata that release changes have left beside it.
 * @param text the FE's facts from observe.sh
 */
export function parseMetadataCopies(
  text: string,
  metadata: Pick<FeData, 'cluster_id' | 'image_journal_id'>,
): Pick<FeData, 'metadata_copies'> {
  // A copy of another cluster, or one with a later image, says nothing about the past of this metadata.
  const metadata_copies = parseCopies(text, metadata.cluster_id).filter(
    copy => (copy.image_journal_id ?? -1) <= (metadata.image_journal_id ?? -1),
  );

  return metadata_copies.length === 0 ? {} : { metadata_copies };
}

function parseCopies(text: string, clusterId: string | null): MetadataCopy[] {
  const [, ...copyTexts] = text.split(/^copy-name /m);

  return copyTexts.flatMap(copyText => {
    const release = new RegExp(`^\\d{8}T\\d{6}Z-(${RECORDED_RELEASE})\n`).exec(copyText)?.[1];
    const isOfCluster = /^copy-version clusterId=([0-9-]*)/m.exec(copyText)?.[1] === clusterId;
    if (release === undefined || !isOfCluster) return [];

    const image = /^copy-image (\d+)$/m.exec(copyText)?.[1];
    return { release, image_journal_id: image === undefined ? null : Number(image) };
  });
}
