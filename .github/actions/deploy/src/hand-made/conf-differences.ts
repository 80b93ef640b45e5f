import type { ServiceName } from '#compiler/contract/cluster-json.ts';
import { holdsSecret, secretProperties } from '#compiler/rules/secret-conf.ts';
import type { Desired } from '../repository/desired.ts';
import { confAsRead, confValues, heapMib, javaLine } from '../world/conf-values.ts';
import { computes, servicesOf } from '../world/place.ts';
import { type HandMade, known, type World } from '../world/world.ts';
import { containerDifferences, otherSpillFolder } from './container-differences.ts';
import { type Place, sameSetting } from './same-setting.ts';

/**
 * This tool decides where logs go and how they roll. A difference there must not keep anybody from adopting a cluster.
 */
const OURS =
  /^(sys_log_|audit_log_|internal_log_|big_query_log_|dump_log_|profile_log_|log_roll_|LOG_DIR|DATE|JAVA_OPTS|JAVA_HOME)/;

/** How long an FE keeps its logs: if the user has set this, the new container must not delete them sooner. */
const RETENTION = /_log_(delete_age|roll_num|roll_interval)$|^(profile_)?log_roll_size_mb$/;

/** A container path, which says little without the mounts. */
const SPILL = 'spill_local_storage_dir';

/** Options such as the garbage collector and the JVM's log. Replacing them with ours does no harm. */
const TUNING = /^-(Xm[ns]|Xss|Xlog|XX:(\+Use\w+GC$|ErrorFile=)|Dlog4j2\.formatMsgNoLookups=)/;

/**
 * Compares the conf of hand-made containers with the compiled one, value by value, with variables filled in, and the
 * settings of the containers themselves.
 */
export function withConfDifferences(desired: Desired, world: World): World {
  const backends = desired.cluster.hosts.flatMap(({ be }) => be.filter(one => !computes(one))).length;
  const hosts = Object.entries(world.hosts).map(([address, answer]) => {
    if (!answer.known || answer.value.by_hand.length === 0) return [address, answer] as const;
    const files = desired.files.get(address) ?? new Map<string, Buffer>();
    const by_hand = answer.value.by_hand.map(hand => ({
      ...hand,
      conf_differs: [
        ...differing(hand, files, { release: desired.cluster.version, address, backends }),
        ...containerDifferences(hand, composeOf(files), secretsOf(desired, address, hand.service)),
      ],
    }));
    return [address, known({ ...answer.value, by_hand })] as const;
  });
  return { ...world, hosts: Object.fromEntries(hosts) };
}

/** Names of the variables that the next container gets from the run. */
const secretsOf = ({ cluster }: Desired, address: string, name: string): readonly string[] =>
  cluster.hosts
    .filter(host => host.address === address)
    .flatMap(servicesOf)
    .flatMap(service => (service.name === name ? Object.keys(service.secrets ?? {}) : []));

const composeOf = (files: ReadonlyMap<string, Buffer>): string =>
  files.get('docker-compose.yml')?.toString('utf8') ?? '';

function differing(hand: HandMade, files: ReadonlyMap<string, Buffer>, place: Omit<Place, 'kind'>): string[] {
  const service = hand.service as ServiceName;
  const name = service.replace('starrocks-', '');
  const kind = name.startsWith('fe') ? 'fe' : 'be';
  const text = files.get(`conf/${name}/${name.replace(/-\d+$/, '')}.conf`)?.toString('utf8');
  if (text === undefined) return [];
  if (hand.conf === null) return [`its ${kind}.conf could not be read`];
  const env = confValues(files.get(`${service}.env`)?.toString('utf8') ?? '', {});
  const wanted = confValues(text, { STARROCKS_HOME: `/opt/starrocks/${kind}`, ...Object.fromEntries(env) });
  const found = confAsRead(kind, hand.conf, { STARROCKS_HOME: `/opt/starrocks/${kind}`, ...hand.env });
  const kept = (key: string): boolean => kind === 'fe' && RETENTION.test(key) && found.has(key);
  const ours = (key: string): boolean => (OURS.test(key) && !kept(key)) || key === SPILL;
  const spill = found.get(SPILL) ?? '';
  const names = new Set([...wanted.keys(), ...found.keys()].filter(key => !ours(key)));
  const values = [...names]
    .filter(key => !sameSetting(key, found.get(key), wanted.get(key), { kind, ...place }))
    .filter(key => !(found.has(key) && isFromRun(wanted.get(key))))
    .map(key => `${kind}.conf: ${key} is ${shown(key, found)} instead of ${shown(key, wanted)}`);
  return [
    ...values,
    ...(spill === wanted.get(SPILL) ? [] : otherSpillFolder(hand, composeOf(files), spill)),
    ...(kind === 'fe' ? otherHeap(heapMib(wanted), heapMib(found)) : []),
    ...lostOptions(kind, furtherOptions(kind, wanted, found)),
  ];
}

/** Only the next deploy has the values of `fe_secrets` and `be_secrets`. */
const isFromRun = (value = ''): boolean => value.startsWith('${SECRET_');

/** Hides secrets, because more people read reports than the conf files on the machines. */
const shown = (key: string, conf: ReadonlyMap<string, string>): string =>
  conf.has(key) && holdsSecret(key, conf.get(key) ?? '') ? 'a secret' : (conf.get(key) ?? 'unset');

/**
 * Returns the JVM options that only the found conf has, such as those of Kerberos, agents and opened packages. Leaves out
 * the heap of an FE, and options that can be dropped without harm.
 */
export function furtherOptions(
  kind: 'fe' | 'be',
  wanted: ReadonlyMap<string, string>,
  found: ReadonlyMap<string, string>,
): string[] {
  const ours = javaOptions(wanted);
  const told = (option: string): boolean => !TUNING.test(option) && !(kind === 'fe' && option.startsWith('-Xmx'));
  return javaOptions(found).filter(option => !ours.includes(option) && told(option));
}

function lostOptions(kind: 'fe' | 'be', lost: readonly string[]): string[] {
  if (lost.length === 0) return [];
  const masked = lost.map(option => (secretProperties(option).length > 0 ? option.replace(/=.*/, '=***') : option));
  return [`${kind}.conf: the JVM would lose ${masked.join(' ')}; keep it with \`${kind}_java_options\``];
}

const javaOptions = (conf: ReadonlyMap<string, string>): string[] =>
  javaLine(conf)
    .split(/[\s"']+/)
    .filter(option => /^--?[a-z]/i.test(option));

/** The next restart would use our heap size, which may not fit beside what else runs there. */
const otherHeap = (wanted: number, found: number): string[] =>
  wanted === found ? [] : [`fe.conf: the heap (-Xmx) is ${found} MiB instead of ${wanted} MiB`];
