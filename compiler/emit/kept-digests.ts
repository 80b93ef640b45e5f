import { npmCommand } from '../base/command-text.ts';
import type { ClusterJson, ServiceName } from '../contract/cluster-json.ts';
import type { Cluster, Host } from '../model/cluster.ts';
import { unrecordedRelease } from '../stored/earlier-digests.ts';
import { isFirstFormOfDigest } from '../stored/first-digests.ts';
import { canonicalJson, type DeclaredConfigHashByHost } from './declared-digests.ts';
import { hashEffectiveConfig, type ServiceDigestInputs, serviceDigest } from './service-digest.ts';
import { beServiceName } from './service-folders.ts';
import { sha256 } from './sha256.ts';

/*
 * Why an update of this program restarts nothing
 *
 * A container carries the digest of its service as a label, and a deploy recreates it exactly when `generated/` has
 * another digest. Releases of this program render the same cluster.yaml with other wording, other comments, and
 * sometimes better settings. None of this is worth a restart: the new files reach the machine with the next deploy, and
 * the node with its next restart.
 *
 * So a service keeps its digest for as long as its declaration is unchanged. Each line of `generated/digests.txt` ties
 * a digest to two hashes: the effective hash (of what this release renders from cluster.yaml) and the declared hash (of
 * what cluster.yaml itself declares). Within one release the effective hashes are compared, so reordered or superfluous
 * settings restart nothing either. The first compile with another release finds other effective hashes, but the same
 * declared ones.
 *
 * Each line is true on its own. So a merge conflict, a revert, or a cluster.json of another compile can cost a restart,
 * but can never hide a change from the nodes. An edit by hand could, so the check of a pull request believes only the
 * lines of its base. To stay true, the declared hash depends on neither defaults nor the schema.
 * Never change how it is computed (declared-digests.ts): every service of every user would restart.
 *
 * Containers keep the definition of an older release, and read the files of this one after a crash. So scripts and conf
 * files must work with the mounts and variables of all earlier releases. If they cannot, say so in `CONTAINER_CHANGES`.
 */

/** A change in this program that reaches a node only when its container is recreated. */
export interface ReleaseChangeNeedingNewContainer {
  readonly release: string;
  readonly kind: 'fe' | 'be';
  /** The change's benefit for a node, as a noun phrase for messages, such as `better JVM options`. */
  readonly benefit: string;
  /**
   * Set this to force a restart: the first deploy after the update then restarts the nodes. The text is a clause that
   * says why the change cannot wait, and users read it in the update, its pull request and the plan. Never remove an
   * entry that has it, or the nodes would restart once more.
   */
  readonly forcedRestartReason?: string;
}

/** All changes of this program that take effect only in a recreated container, the newest first. */
export const CONTAINER_CHANGES: readonly ReleaseChangeNeedingNewContainer[] = [
  { release: '0.12.0', kind: 'fe', benefit: 'a confined container' },
  { release: '0.12.0', kind: 'be', benefit: 'a confined container' },
  { release: '0.4.0', kind: 'fe', benefit: 'UTF-8 for names in backups' },
  { release: '0.4.0', kind: 'be', benefit: 'log files on the machine' },
  { release: '0.4.0', kind: 'fe', benefit: 'a quicker repair of replicas' },
  { release: '0.4.0', kind: 'be', benefit: 'a graceful exit' },
  { release: '0.3.0', kind: 'fe', benefit: 'Java functions on StarRocks 4.2' },
  { release: '0.3.0', kind: 'be', benefit: 'a lasting place for Java functions' },
  { release: '0.2.0', kind: 'fe', benefit: 'shorter logs' },
  { release: '0.2.0', kind: 'be', benefit: 'a disk for spilled data' },
];

export function nodeKindOfService(
  name: ServiceName,
): ReleaseChangeNeedingNewContainer['kind'] | null {
  if (name === 'starrocks-fe') return 'fe';
  return /^starrocks-(be|cn)/.test(name) ? 'be' : null;
}

/** Returns the changes in this program that force a restart of the service even if cluster.yaml is unchanged. */
const forcedRestarts = (name: ServiceName): readonly ReleaseChangeNeedingNewContainer[] =>
  CONTAINER_CHANGES.filter(
    ({ kind, forcedRestartReason }) =>
      forcedRestartReason !== undefined && kind === nodeKindOfService(name),
  );

/** Returns the reasons why the newest release in `CONTAINER_CHANGES` restarts the service; [] if it does not. */
export const forcedRestartReasons = (name: ServiceName): readonly string[] =>
  forcedRestarts(name).flatMap(({ release, forcedRestartReason = '' }) =>
    release === CONTAINER_CHANGES[0]?.release ? [forcedRestartReason] : [],
  );

/** The file in generated/ that records each service's digests (hashes of its configuration) for the next compile. */
export const DIGESTS_FILE = 'digests.txt';

const RELEASE_LINE_PREFIX = '# Written with the changes of starrocks-ha ';

const HEADER = `# The digests of containers. With this file, an update of starrocks-ha restarts no node. If git reports a conflict here,
# run \`${npmCommand('compile')}\`.
${RELEASE_LINE_PREFIX}${CONTAINER_CHANGES[0]?.release}
`;

/**
 * Returns the entries of `CONTAINER_CHANGES` that are newer than the release that wrote generated/.
 * @param files the contents of generated/, by path
 */
export function containerChangesSince(
  files: ReadonlyMap<string, string>,
): readonly ReleaseChangeNeedingNewContainer[] {
  const recordedRelease = files.get(DIGESTS_FILE)?.split(RELEASE_LINE_PREFIX)[1]?.split('\n')[0];
  const release = recordedRelease ?? unrecordedRelease(files);

  const index = CONTAINER_CHANGES.findIndex(change => change.release === release);
  return index < 0 ? CONTAINER_CHANGES : CONTAINER_CHANGES.slice(0, index);
}

/**
 * A line of digests.txt. `digest` is the container's label. A later compile keeps that digest if one of two hashes is
 * unchanged: `effectiveConfigHash`, of the rendered configuration, or `declaredConfigHash`, of what cluster.yaml declares.
 */
export interface RecordedServiceDigest {
  readonly digest: string;
  readonly effectiveConfigHash: string;
  readonly declaredConfigHash: string;
  /** True if another release computed this digest, so this release cannot compute it again. */
  readonly isFromOtherRelease: boolean;
}

/** The lines of digests.txt for each service. The key is the address and the service name, separated by a space. */
export type RecordedDigestsByService = ReadonlyMap<string, readonly RecordedServiceDigest[]>;

/** The digests of the last compile, and the digests of what cluster.yaml declares now. */
export interface DigestHistory {
  readonly recordedDigests: RecordedDigestsByService;
  /** The digests in the previous cluster.json, by `ADDRESS SERVICE`. */
  readonly previousDigestsByService: ReadonlyMap<string, string>;
  readonly declaredConfigHashes: DeclaredConfigHashByHost;
}

export const EMPTY_DIGEST_HISTORY: DigestHistory = {
  recordedDigests: new Map(),
  previousDigestsByService: new Map(),
  declaredConfigHashes: new Map(),
};

const LINE = /^(\S+ \S+) ([0-9a-f]{64}) ([0-9a-f]{16}) ([0-9a-f]{16}|-)( earlier)?$/;

/** Parses digests.txt. It skips lines of any other form, such as the markers of a merge conflict. */
export function parseDigestsFile(text: string): RecordedDigestsByService {
  const digestsByService = new Map<string, RecordedServiceDigest[]>();

  for (const line of text.split('\n')) {
    const [
      ,
      service = '',
      digest = '',
      effectiveConfigHash = '',
      declaredConfigHash = '',
      earlier,
    ] = LINE.exec(line) ?? [];
    if (service === '') continue;

    const records = digestsByService.get(service) ?? [];
    records.push({
      digest,
      effectiveConfigHash,
      declaredConfigHash,
      isFromOtherRelease: earlier !== undefined,
    });
    digestsByService.set(service, records);
  }

  return digestsByService;
}

export function renderDigestsFile(digestsByService: RecordedDigestsByService): string {
  const lines = [...digestsByService].flatMap(([service, records]) =>
    records.map(record => renderLine(service, record)),
  );
  return `${HEADER}${lines.join('')}`;
}

function renderLine(service: string, record: RecordedServiceDigest): string {
  const fields = [service, record.digest, record.effectiveConfigHash, record.declaredConfigHash];
  if (record.isFromOtherRelease) fields.push('earlier');
  return `${fields.join(' ')}\n`;
}

/** How many digests a service remembers, so that reverting an edit brings the earlier digest back. */
const MAX_REMEMBERED_DIGESTS = 3;

/**
 * Returns the digests to remember for a service, the current one first. A known digest stays current if the rendered
 * configuration or the declaration in cluster.yaml is unchanged.
 * @param now the hashes that this release computes
 */
export function updateDigestHistory(
  known: readonly RecordedServiceDigest[],
  now: Omit<RecordedServiceDigest, 'isFromOtherRelease'>,
): readonly RecordedServiceDigest[] {
  const same =
    known.find(({ effectiveConfigHash }) => effectiveConfigHash === now.effectiveConfigHash) ??
    known.find(
      ({ declaredConfigHash }) =>
        declaredConfigHash !== '-' && declaredConfigHash === now.declaredConfigHash,
    );
  const digest = same?.digest ?? now.digest;

  const current = { ...now, digest, isFromOtherRelease: digest !== now.digest };
  const earlier = known.filter(record => record.isFromOtherRelease && record.digest !== digest);
  return [current, ...earlier].slice(0, MAX_REMEMBERED_DIGESTS);
}

/**
 * Mixes the releases that force a restart of the service into a digest, so that the digest changes with each of them.
 */
function withForcedRestarts(name: ServiceName, digest: string): string {
  const forced = forcedRestarts(name).map(({ release }) => release);
  return forced.length === 0 ? digest : sha256(`${digest} ${forced}`);
}

/** Returns a service's digest and the hash of its effective configuration, both as this release defines them. */
const currentDigests = (
  inputs: ServiceDigestInputs,
  release: string,
): Pick<RecordedServiceDigest, 'digest' | 'effectiveConfigHash'> => ({
  digest: withForcedRestarts(inputs.name, serviceDigest(inputs)),
  effectiveConfigHash: withForcedRestarts(inputs.name, hashEffectiveConfig(inputs, release)).slice(
    0,
    16,
  ),
});

/** Whether a container with this digest already runs this Compose service with these files, and so needs no restart. */
export function isContainerDigestCurrent(
  digest: string,
  inputs: ServiceDigestInputs,
  release: string,
  known: readonly RecordedServiceDigest[],
): boolean {
  const now = currentDigests(inputs, release);
  if (digest === now.digest) return true;

  const isKept = known.some(
    record => record.digest === digest && record.effectiveConfigHash === now.effectiveConfigHash,
  );
  return isKept || isFirstFormOfDigest(digest, inputs);
}

/** Returns the digests of a service: the current one, then earlier ones that apply again if an edit of cluster.yaml is reverted. */
export function digestsOfService(
  cluster: Cluster,
  host: Host,
  inputs: ServiceDigestInputs,
  before: DigestHistory,
): readonly RecordedServiceDigest[] {
  const { digest, effectiveConfigHash } = currentDigests(inputs, cluster.version);
  const declaredConfigHash = hashDeclaredService(
    cluster,
    host,
    inputs.name,
    before.declaredConfigHashes,
  );
  const key = `${host.address} ${inputs.name}`;

  const known = before.recordedDigests.get(key);
  if (known !== undefined)
    return updateDigestHistory(known, { digest, effectiveConfigHash, declaredConfigHash });

  const last = before.previousDigestsByService.get(key);
  const isKept = last !== undefined && last !== digest && isFirstFormOfDigest(last, inputs);
  return [
    {
      digest: isKept ? last : digest,
      effectiveConfigHash,
      declaredConfigHash,
      isFromOtherRelease: isKept,
    },
  ];
}

/** Returns the hash of what cluster.yaml declares for a service; `-` means no hash. */
function hashDeclaredService(
  cluster: Cluster,
  host: Host,
  name: ServiceName,
  hashesByHost: DeclaredConfigHashByHost,
): string {
  // Monitoring and proxy containers get no hash of their declaration. So any change of their rendered configuration
  // restarts them, even one that comes from an update of this program.
  const hostHash = hashesByHost.get(host.address);
  if (nodeKindOfService(name) === null || hostHash === undefined) return '-';

  const { images, fe_ports } = cluster;
  const be = host.be.find(({ index }) => beServiceName(index) === name);
  const canaryRelease = be === undefined || be.release === cluster.version ? [] : [be.release];
  const declared = [hostHash, be?.image ?? images.fe, fe_ports, be?.ports, ...canaryRelease];
  return withForcedRestarts(name, sha256(canonicalJson(declared))).slice(0, 16);
}

/**
 * Returns the digests of all FEs and BEs by `ADDRESS SERVICE`.
 * @param json the last cluster.json of any release
 */
export function digestsInClusterJson(json: unknown): ReadonlyMap<string, string> {
  const hosts = (json as Pick<ClusterJson, 'hosts'> | undefined)?.hosts ?? [];
  return new Map(
    hosts.flatMap(({ address, fe, be }) =>
      [...(fe == null ? [] : [fe]), ...be].map(
        ({ name, digest }) => [`${address} ${name}`, digest] as const,
      ),
    ),
  );
}
