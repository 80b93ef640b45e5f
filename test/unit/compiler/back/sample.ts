/** Clusters as the rules let them through: small hand-made ones, and random ones. */
import * as fc from 'fast-check';
import type { ClusterJson } from '#compiler/contract/cluster-json.ts';
import type { Be, Cluster, Fe, Host, MonitoringSettings } from '#compiler/model/cluster.ts';
import { three as threeHosts } from '../front/diagnose.ts';
import { clusterOf } from '../front/reading.ts';

const three = clusterOf(threeHosts);
const first = three.hosts[0];
const [firstFe, firstBe] = [first?.fe, first?.be[0]];
if (first === undefined || firstFe == null || firstBe === undefined) throw new Error('no sample');
const { ports } = firstBe;

/** Settings of a machine of which cluster.yaml says nothing. */
export const { ulimits, resources, labels, folders } = first;

export const fe = (more: Partial<Fe> = {}): Fe => ({ ...firstFe, ...more });

export const be = (index = 0, more: Partial<Be> = {}): Be => ({
  ...firstBe,
  index,
  ports: {
    be_port: ports.be_port + index,
    be_http_port: ports.be_http_port + index,
    heartbeat_service_port: ports.heartbeat_service_port + index,
    brpc_port: ports.brpc_port + index,
    starlet_port: ports.starlet_port + index,
  },
  ...more,
});

export const host = (address: string, more: Partial<Host> = {}): Host => ({
  ...first,
  address,
  ssh: { ...first.ssh, host: address },
  ...more,
});

/** What a host runs with `monitoring` and no other key. */
export const monitoring = (more: Partial<MonitoringSettings> = {}): MonitoringSettings => ({
  addresses: { prometheus: '127.0.0.1', alertmanager: '127.0.0.1', grafana: '127.0.0.1' },
  ports: { prometheus: 9090, alertmanager: 9093, grafana: 3000 },
  retention: '15d',
  alertmanager_files: [],
  ...more,
});

export const cluster = (more: Partial<Cluster> = {}): Cluster => ({ ...three, ...more });

/** The cluster with one host changed. */
export const withHost = (
  of: Cluster,
  address: string,
  change: (host: Host) => Partial<Host>,
): Cluster => ({
  ...of,
  hosts: of.hosts.map(one => (one.address === address ? { ...one, ...change(one) } : one)),
});

const conf = (...keys: string[]): fc.Arbitrary<Record<string, string>> =>
  fc.dictionary(fc.constantFrom(...keys), fc.stringMatching(/^[a-z0-9]{1,8}$/));

const storage = fc.array(
  fc.record({
    path: fc.constantFrom(null, '/disk1/be', '/disk2/be', '/disk3/be'),
    medium: fc.constantFrom(null, 'SSD' as const, 'HDD' as const),
    capacity: fc.constantFrom(null, 500 * 2 ** 30),
  }),
  { minLength: 1, maxLength: 3 },
);

const randomHost = fc.record({
  address: fc.ipV4(),
  maintenance: fc.boolean(),
  disks_lost: fc.boolean(),
  deploy_dir: fc.constantFrom('/opt/starrocks-ha', '/srv/sr'),
  labels: fc.constantFrom(labels, { location: 'rack:r1' }, { location: 'rack:r2' }),
  folders: fc.constantFrom(folders, {
    ...folders,
    fe_meta: '/data/fe/meta',
    fe_log: '/var/log/starrocks',
  }),
  fe_java_options: fc.constantFrom(null, '-Dsun.security.krb5.debug=true'),
  fe_env: fc.constantFrom({}, { TZ: 'Asia/Shanghai' }),
  extra_hosts: fc.constantFrom({}, { 'kafka-1': '10.0.0.9' }),
  ulimits: fc.constantFrom(ulimits, { ...ulimits, core: 0 }),
  resources: fc.constantFrom(resources, { ...resources, fe_cpus: 0.5 }),
  fe: fc.option(
    fc.record({
      role: fc.constantFrom('follower' as const, 'observer' as const),
      heap_mib: fc.integer({ min: 512, max: 65536 }),
      container_memory: fc.constantFrom(0, 2 ** 34),
      conf: conf('max_bdbje_clock_delta_ms', 'sys_log_level'),
      conf_ports: fc.constantFrom({}, { arrow_flight_port: 9408 }),
      files: fc.constant([]),
      secrets: fc.constantFrom({}, { SECRET_A: 'B' }),
    }),
  ),
  be: fc.array(
    fc.record({
      mem_limit: fc.constantFrom('70%', '50G'),
      storage,
      conf: conf('max_compaction_threads', 'pprof_dir'),
    }),
    { maxLength: 3 },
  ),
});

/** At least one host; the first one founds. */
export const randomCluster: fc.Arbitrary<Cluster> = fc
  .uniqueArray(randomHost, { minLength: 1, maxLength: 6, selector: ({ address }) => address })
  .map(hosts => {
    const built = hosts.map(({ be: bes, fe: one, ...more }, index) =>
      host(more.address, {
        ...more,
        fe: index === 0 ? (one ?? fe()) : one,
        be: bes.map((instance, position) => be(position, instance)),
      }),
    );
    return cluster({ hosts: built, master_host: built[0]?.address ?? '' });
  });

/** `192.168.1.10 starrocks-fe` → digest, for every service. */
export const digestsOf = ({ hosts }: ClusterJson): Record<string, string> =>
  Object.fromEntries(
    hosts.flatMap(({ address, fe, be, tools = [] }) =>
      [...(fe === null ? [] : [fe]), ...be, ...tools].map(({ name, digest }) => [
        `${address} ${name}`,
        digest,
      ]),
    ),
  );
