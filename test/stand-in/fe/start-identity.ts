import type { Log } from '../process/log.ts';
import { scaled, sleep } from '../process/pace.ts';
import { imageFolders } from '../releases.ts';
import { httpGet } from '../wire/http-request.ts';
import {
  type Metadata,
  newName,
  newVersion,
  type Role,
  STARMGR,
  type Version,
  versionOf,
} from './metadata.ts';
import type { Address } from './replication.ts';
import type { RunMode } from './run-mode.ts';

const PLACE = 'NodeMgr.getClusterIdAndRoleOnStartup():382';
const ASKING = 'NodeMgr.getFeNodeTypeAndNameFromHelpers():570';

/** The start failed: the process prints this text and exits with 255. */
export class StartFailure extends Error {}

/** The FE ends after this line of its log, without an exception (System.exit). */
export class StartRefusal extends Error {}

export interface Self {
  readonly host: string;
  readonly edit_log_port: number;
  /** This FE asks its helpers on the port number of its own http_port. */
  readonly http_port: number;
  /** From fe.conf. */
  readonly run_mode: RunMode;
}

export interface StartIdentity {
  readonly role: Role;
  readonly version: Version;
  readonly start: 'founds' | 'joins' | 'initialised';
  /** The helper that remains; for a joining FE, the one that knew it. */
  readonly helper: Address | null;
}

/** The input of a start. */
export interface Start {
  readonly metadata: Metadata;
  readonly release: string;
  readonly self: Self;
  readonly helpers: readonly Address[];
  readonly log: Log;
}

/**
 * Finds out who this FE is, from its metadata and helpers (NodeMgr.getClusterIdAndRoleOnStartup). An empty folder
 * without a helper founds a cluster. With helpers, the FE waits until one of them knows it, if necessary for ever.
 * The mode in fe.conf must be that of the cluster. Throws StartFailure and StartRefusal.
 */
export async function startIdentity(start: Start): Promise<StartIdentity> {
  const identity = await identified(start);
  const [wanted, written] = [start.self.run_mode, identity.version.run_mode];
  if (wanted !== written) {
    const text = `Unmatched run mode between config file and version file: ${wanted} vs ${written}. will exit! `;
    throw new StartRefusal(text);
  }
  start.log('INFO', `Current run_mode is ${written}`, PLACE);
  return identity;
}

async function identified(start: Start): Promise<StartIdentity> {
  const { metadata, self, helpers, log } = start;
  const asked = helpers.length > 0 ? helpers : [{ host: self.host, port: self.edit_log_port }];
  const names = asked.map(({ host, port }) => `${host}:${port}`).join(', ');
  log('INFO', `get helper nodes: [${names}]`, 'NodeMgr.getHelperNodes():645');
  if (helpers.some(helper => helper.host === self.host && helper.port === self.edit_log_port)) {
    throw new StartFailure(
      'Do not specify the helper node to FE itself. Please specify it to the existing running Leader or Follower FE',
    );
  }
  const [role, version] = [metadata.readRole(), metadata.readVersion()];
  if (role !== null && version !== null) return initialised(start, role, version);
  if (helpers.length > 0) return joined(start);
  if (role !== null || version !== null) {
    throw new StartFailure(
      'role file and version file must both exist or both not exist. please specific one helper node to recover. will exit.',
    );
  }
  return founded(metadata, self, log);
}

/** MetaHelper.checkMetaDir */
export const IMAGE_WITHOUT_JOURNAL =
  'image exists, but bdb dir is empty, set start_with_incomplete_meta to true if you want to forcefully recover from image data, this may end with stale meta data, so please be careful.';

function initialised(
  { metadata, release, helpers, log }: Start,
  role: Role,
  version: Version,
): StartIdentity {
  if (helpers.length > 0)
    log('INFO', 'find ROLE and VERSION file in local, ignore helper nodes', PLACE);
  if (helpers.length > 1) {
    throw new StartFailure(
      'java.lang.IllegalStateException: null\n\tat com.starrocks.server.NodeMgr.getClusterIdAndRoleOnStartup(NodeMgr.java)',
    );
  }
  if (!metadata.hasJournal() && metadata.newestImage(imageFolders(release)) !== null) {
    throw new StartFailure(IMAGE_WITHOUT_JOURNAL);
  }
  return { role, version, start: 'initialised', helper: helpers[0] ?? null };
}

function founded(metadata: Metadata, self: Self, log: Log): StartIdentity {
  const role: Role = { role: 'FOLLOWER', name: newName(self.host, self.edit_log_port) };
  metadata.writeRole(role);
  log('INFO', `very first time to start this node. role: FOLLOWER, node name: ${role.name}`, PLACE);
  const version = newVersion(self.run_mode);
  metadata.writeVersion(version);
  if (version.run_mode === 'shared_data') metadata.makeStarManagerFolder();
  return { role, version, start: 'founds', helper: null };
}

async function joined({ metadata, release, self, helpers, log }: Start): Promise<StartIdentity> {
  for (;;) {
    const found = await roleFromHelpers(self, helpers, log);
    if (found !== null) {
      metadata.writeRole(found.role);
      const kept = metadata.readVersion();
      const version = kept ?? (await versionFromHelper(metadata, self, found.helper));
      if (kept !== null) await compareWithHelper(kept, self, found.helper);
      await imageFromHelper(metadata, self, found.helper, {
        subdir: '',
        folders: imageFolders(release),
      });
      if (version.run_mode === 'shared_data') {
        metadata.makeStarManagerFolder();
        await imageFromHelper(metadata, self, found.helper, {
          subdir: `/${STARMGR}`,
          folders: [STARMGR],
        });
      }
      return { role: found.role, version, start: 'joins', helper: found.helper };
    }
    log(
      'WARN',
      'current node is not added to the group. please add it first. sleep 5 seconds and retry',
      PLACE,
    );
    await sleep(scaled(5000, 200));
  }
}

async function roleFromHelpers(
  self: Self,
  helpers: readonly Address[],
  log: Log,
): Promise<{ readonly role: Role; readonly helper: Address } | null> {
  for (const helper of helpers) {
    try {
      const answer = await ask(self, helper, `/role?host=${self.host}&port=${self.edit_log_port}`);
      const { role, name } = answer.headers;
      if (answer.status !== 200 || role === undefined) {
        log(
          'WARN',
          `failed to get fe node type from helper node: ${helper.host}. response code: ${answer.status}`,
          ASKING,
        );
        continue;
      }
      // This helper knows its cluster, so no other one is asked.
      if (role === 'UNKNOWN') return null;
      return {
        role: { role: role === 'OBSERVER' ? 'OBSERVER' : 'FOLLOWER', name: String(name) },
        helper,
      };
    } catch (error) {
      log(
        'WARN',
        `failed to get fe node type from helper node: ${helper.host}. ${String(error)}`,
        ASKING,
      );
    }
  }
  return null;
}

async function versionFromHelper(
  metadata: Metadata,
  self: Self,
  helper: Address,
): Promise<Version> {
  const { status, body } = await ask(self, helper, '/version');
  const version = versionOf(key => new RegExp(`^${key}=(.*)$`, 'm').exec(body)?.[1]);
  if (status !== 200 || version.cluster_id === '')
    throw new StartFailure('fail to get version file from helper');
  metadata.writeVersion(version);
  return version;
}

/** An FE that has VERSION but no ROLE may come from another cluster. */
async function compareWithHelper(version: Version, self: Self, helper: Address): Promise<void> {
  const { headers } = await ask(self, helper, '/check').catch(() => {
    throw new StartRefusal('fail to check cluster_id and token with helper node.');
  });
  if (headers['cluster_id'] !== version.cluster_id) {
    throw new StartRefusal(`cluster id is not equal with helper node ${helper.host}. will exit.`);
  }
  const modes = `${version.run_mode} vs ${headers['run_mode']}`;
  if (headers['run_mode'] !== version.run_mode) {
    throw new StartRefusal(
      `Unmatched run mode with helper node ${helper.host}: ${modes}, will exit .`,
    );
  }
}

/** Copies the newest image from a helper, because the cluster's journal may begin after it (getNewImageOnStartup). */
async function imageFromHelper(
  metadata: Metadata,
  self: Self,
  helper: Address,
  { subdir, folders }: { readonly subdir: string; readonly folders: readonly string[] },
): Promise<void> {
  const { body: info } = await ask(self, helper, `/info?subdir=${subdir}`);
  const { imageSeq } = JSON.parse(info) as { readonly imageSeq: number };
  if (imageSeq === 0) return;
  const { body } = await ask(self, helper, `/image?version=${imageSeq}&subdir=${subdir}`);
  metadata.writeImage({ index: imageSeq, release: body.trim() }, folders);
}

const ask = (
  self: Omit<Self, 'run_mode'>,
  helper: Address,
  path: string,
): ReturnType<typeof httpGet> =>
  httpGet({ host: helper.host, port: self.http_port, from: self.host }, path, scaled(5000, 1500));

/** Waits until the given helper answers and is a member, as an initialised FE does (ensureHelperInLocal). */
export async function ensureHelper(
  self: Omit<Self, 'run_mode'>,
  helper: Address,
  isMember: () => boolean,
  log: Log,
): Promise<void> {
  for (;;) {
    const answer = await ask(
      self,
      helper,
      `/role?host=${self.host}&port=${self.edit_log_port}`,
    ).catch(() => null);
    if (answer?.status === 200 && isMember()) return;
    log(
      'WARN',
      `helper node ${helper.host}:${helper.port} not in local or not reachable, wait`,
      'BDBEnvironment.ensureHelperInLocal():360',
    );
    await sleep(scaled(5000, 200));
  }
}
