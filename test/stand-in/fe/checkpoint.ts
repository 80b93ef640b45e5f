import { scaled, sleep } from '../process/pace.ts';
import { isAtLeast } from '../process/release.ts';
import { imageFolders, makesStarManagerImage, readsMetadataOf } from '../releases.ts';
import type { ClusterState } from './cluster-state.ts';
import { othersOf, tell } from './config-push.ts';
import type { FrontendProcess } from './frontend-process.ts';
import { type Image, STARMGR } from './metadata.ts';

/**
 * Pause between two checks whether an image is due, in StarRocks' time. StarRocks itself uses 60000
 * (checkpoint_interval_second), but most tests need not wait that long.
 */
const periodMs = scaled(Number(process.env['STANDIN_CHECKPOINT_MS'] ?? '5000'));

/** One kind of image. */
interface Kind {
  /** As the log calls it. */
  readonly subdir: string;
  readonly folders: readonly string[];
  /** Number of the image that CREATE IMAGE has asked for; 0 before the first. */
  readonly due: (state: ClusterState) => number;
}

function kindsOf({ release, config }: FrontendProcess): readonly Kind[] {
  const own: Kind = { subdir: '', folders: imageFolders(release), due: state => state.image_due };
  if (config.run_mode === 'shared_nothing' || !makesStarManagerImage(release)) return [own];
  // StarManager's journal has its own numbers. A real one writes its image only after the next change of that journal.
  return [own, { subdir: `/${STARMGR}`, folders: [STARMGR], due: state => 3 * state.image_due }];
}

/**
 * Returns the release of the FE that writes the next image. From 3.4 on, the leader picks the living FE with the least
 * heap in use, and itself last (CheckpointController.getWorkers). Here, that is always the one with the newest release.
 */
function releaseOfWorker({ release, config, me }: FrontendProcess, state: ClusterState): string {
  if (!isAtLeast(release, '3.4.0') || config.isOn('checkpoint_only_on_leader')) return release;

  const others = state.frontends.flatMap(({ name, alive, version }) =>
    alive && name !== me.name && version !== null ? version.replace(/-[^-]*$/, '') : [],
  );
  return others.reduce(
    (newest, other) => (isAtLeast(newest, other) ? newest : other),
    others[0] ?? release,
  );
}

/** ALTER SYSTEM CREATE IMAGE only asks for images: one FE writes them later, and the leader copies them to all. */
export async function keepCheckpoints(fe: FrontendProcess): Promise<void> {
  await Promise.all(kindsOf(fe).map(kind => keepImage(fe, kind)));
}

async function keepImage(fe: FrontendProcess, kind: Kind): Promise<void> {
  let behind: readonly string[] = [];
  for (;;) {
    await sleep(periodMs);
    const { isLeader, state } = fe.replication;
    if (!isLeader || state === null) continue;
    const written = fe.metadata.newestImage(kind.folders);
    const due = kind.due(state);
    const isDue = (written?.index ?? 0) < due;
    const release = releaseOfWorker(fe, state);
    // The worker loads the last image, and replays the journal after it (GlobalStateCheckpointWorker.doCheckpoint).
    if (isDue && written !== null && !readsMetadataOf(release, written.release)) {
      fe.log('WARN', 'create image failed', 'CheckpointWorker.createImage():107');
      continue;
    }
    const image = isDue ? { index: due, release } : written;
    if (image === null) continue;
    if (isDue) {
      fe.metadata.writeImage(image, kind.folders);
      behind = othersOf(fe);
    }
    if (behind.length > 0) behind = await push(fe, kind, image, behind);
  }
}

/** Sends the image to these hosts, and returns those that did not take it. The next checkpoint tries them again. */
async function push(
  fe: FrontendProcess,
  { subdir, folders }: Kind,
  image: Image,
  hosts: readonly string[],
): Promise<readonly string[]> {
  const told = await tell(fe, hosts, {
    kind: 'image',
    cluster_id: fe.me.cluster_id,
    image,
    folders,
  });
  const failed = told.filter(({ code }) => code !== null).map(({ host }) => host);
  const count = `totally ${hosts.length} nodes, push successful ${hosts.length - failed.length} nodes`;
  fe.log(
    'INFO',
    `push image.${image.index} from subdir [${subdir}] to other nodes. ${count}`,
    'CheckpointController.pushImage():330',
  );
  return failed;
}
