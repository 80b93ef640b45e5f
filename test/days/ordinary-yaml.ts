/** Writes the cluster.yaml of an ordinary day or a life. */

import { stringify } from 'yaml';
import { compile } from '#compiler/compile.ts';
import { LAB_DEFAULTS } from '../e2e/cluster-yaml.ts';
import { users } from '../lab/disk.ts';
import { patience } from '../lab/real-images.ts';
import type { DraftHost } from '../worlds/declared.ts';
import { backendPlacesIn, type ClusterFile, type Feature } from './cluster-file.ts';
import { CHANGE_MARK, USUAL_FOLDERS } from './declaration.ts';
import { QUICK_REPAIR } from './lab-repository.ts';

type Yaml = Readonly<Record<string, unknown>>;

interface Machine {
  readonly address: string;
  readonly name: string;
  readonly entry: { readonly ssh: Yaml };
}

/** Where a day is played. */
export interface Stage {
  /** The last one is the bastion, if the day has one. */
  readonly machines: readonly Machine[];
  /** The release with which the day begins, and the next one if the run has it. */
  readonly releases: readonly string[];
  readonly s3Endpoint: string | null;
  /** An earlier version plays the day. */
  readonly lacksFirewallKey?: boolean;
}

export const QUERY_TIMEOUT = 600;
export const KEYSTORE = '/etc/starrocks/keystore.p12';

/** Returns the machine's address in cluster.yaml. */
export const addressOf = ({ features }: ClusterFile, { address, name }: Machine): string =>
  features.includes('host names') ? `${name}.lab.test` : address;

export const hasPassword = ({ features }: ClusterFile): boolean =>
  features.includes('password') || features.includes('deploy user');

export const replicasOf = (file: ClusterFile): number =>
  file.features.includes('object storage')
    ? 1
    : Math.min(file.replication, backendPlacesIn(file).length);

const PAPER_STAGE: Stage = {
  machines: Array.from({ length: 11 }, (_, index) => ({
    address: `10.0.0.${index + 1}`,
    name: `host-${index + 1}`,
    entry: { ssh: {} },
  })),
  releases: ['4.1.8', '4.1.9'],
  s3Endpoint: 'http://10.0.0.100:9000',
};

/** Returns the file for machines that do not exist. Two values with the same text declare the same. */
export const paperYaml = (file: ClusterFile): string => ordinaryClusterYaml(file, PAPER_STAGE);

export const compiles = (file: ClusterFile): boolean =>
  compile({ file: 'cluster.yaml', text: paperYaml(file), previous: null }).files !== null;

export function ordinaryClusterYaml(file: ClusterFile, stage: Stage): string {
  const has = (feature: Feature): boolean => file.features.includes(feature);
  const present = stage.machines.flatMap((machine, index) => {
    const host = file.hosts[index];
    return host == null ? [] : { host, machine, index, address: addressOf(file, machine) };
  });
  const entries = present
    .toSorted((a, b) => (file.lines[a.index] ?? 0) - (file.lines[b.index] ?? 0))
    .map(({ host, machine, index, address }) => ({
      address,
      ssh: { ...machine.entry.ssh, ...(has('host names') && { ssh_host: machine.address }) },
      ...entryOf(file, host),
      ...(index === file.resting && { maintenance: true }),
    }));
  const addresses = present.map(({ address }) => address);
  const yaml = {
    cluster: 'lab',
    starrocks: {
      version: stage.releases[file.release],
      password: hasPassword(file),
      ...(has('deploy user') && { user: 'deployer' }),
    },
    master_host: present.find(({ index }) => index === file.master)?.address,
    ...(!stage.lacksFirewallKey && { firewall: false }),
    default_replication_num: replicasOf(file),
    allow_outage: file.allow_outage,
    hosts: entries,
    defaults: defaultsOf(file, stage),
    ...(has('variables') && { variables: { query_timeout: QUERY_TIMEOUT } }),
    ...(has('proxy') && { clients: { hosts: addresses.slice(0, 2) } }),
    ...(has('monitoring') && { monitoring: { host: addresses[0] } }),
    ...(has('object storage') && {
      shared_data: {
        location: 's3://lake/starrocks',
        properties: { 'aws.s3.endpoint': stage.s3Endpoint, 'aws.s3.region': 'us-east-1' },
        secrets: { 'aws.s3.access_key': 'S3_ID', 'aws.s3.secret_key': 'S3_KEY' },
      },
    }),
    timeouts: {
      ssh: 20,
      query: 30,
      fe_ready: LIMIT_SECONDS,
      be_ready: LIMIT_SECONDS,
      drain: LIMIT_SECONDS,
    },
  };
  return stringify(yaml, { aliasDuplicateObjects: false });
}

export const LIMIT_SECONDS = patience(90_000) / 1000;

function defaultsOf(
  { features, edit_log_port, query_port }: ClusterFile,
  { machines }: Stage,
): Yaml {
  const bastion = machines.at(-1);
  const hasTls = features.includes('TLS');
  return {
    ...LAB_DEFAULTS,
    ssh: {
      ...(features.includes('sudo') && { user: users.sudo, sudo: true }),
      ...(features.includes('bastion') && {
        bastion: { host: bastion?.address, ...bastion?.entry.ssh },
      }),
    },
    ...(features.includes('run_as') && { run_as: '1000:1000' }),
    ...(features.includes('secrets') && { be_secrets: { LAKE_TOKEN: 'LAKE_TOKEN' } }),
    ports: { edit_log_port, query_port },
    be_conf: QUICK_REPAIR.be_conf,
    fe_conf: {
      ...QUICK_REPAIR.fe_conf,
      ...(hasTls && {
        ssl_keystore_location: '/opt/starrocks/fe/conf/keystore.p12',
        ssl_force_secure_transport: true,
      }),
    },
    ...(hasTls && {
      fe_files: { 'keystore.p12': KEYSTORE },
      fe_secrets: {
        ssl_keystore_password: 'KEYSTORE_PASSWORD',
        ssl_key_password: 'KEYSTORE_PASSWORD',
      },
    }),
  };
}

/** Only the first BE of a machine moves its data, or gets a further disk. */
function backendsOf({ be: count, data, disks }: DraftHost): Yaml {
  const folders = [
    data === undefined ? USUAL_FOLDERS.be : `${data}/be`,
    ...(disks === 2 ? ['/data2/be'] : []),
  ];
  const first = { storage: folders.map(path => ({ path })) };
  if (folders.join() === USUAL_FOLDERS.be) return count === 1 ? {} : { be: { count } };
  return { be: count === 1 ? first : { count, instances: [first] } };
}

function entryOf({ features, live }: ClusterFile, host: DraftHost): Yaml {
  const mark = { [CHANGE_MARK]: 'yes' };
  const kind = features.includes('object storage') ? 'cn' : 'be';
  const hasFe = host.fe !== null;
  return {
    fe: host.fe ?? 'none',
    ...(host.be === 0 ? { [kind]: 'none' } : backendsOf(host)),
    ...(host.cn !== undefined && { cn: true }),
    ...(hasFe &&
      host.fe_conf !== undefined &&
      (live ? { fe_conf: { qe_slow_log_ms: 3000 } } : { fe_env: mark })),
    ...(host.be > 0 &&
      host.be_conf !== undefined &&
      (live ? { be_conf: { tablet_max_versions: 900 } } : { be_env: mark })),
    ...(hasFe && host.meta !== undefined && { folders: { fe_meta: `${host.meta}/fe` } }),
    ...(host.be > 0 && host.be_ports_moved && { ports: { heartbeat_service_port: 9150 } }),
    ...(host.be > 0 && host.location !== undefined && { labels: { location: host.location } }),
  };
}
