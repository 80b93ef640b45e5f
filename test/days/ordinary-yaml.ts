/** Writes the cluster.yaml of an ordinary day. */

import { stringify } from 'yaml';
import { LAB_DEFAULTS } from '../e2e/cluster-yaml.ts';
import { users } from '../lab/disk.ts';
import { patience } from '../lab/real-images.ts';
import type { Draft, DraftHost } from '../worlds/declared.ts';
import { CHANGE_MARK, USUAL_FOLDERS } from './declaration.ts';
import { QUICK_REPAIR } from './lab-repository.ts';
import type { Feature, OrdinaryDay } from './ordinary-days.ts';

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
}

export const KEYSTORE = '/etc/starrocks/keystore.p12';

/** Returns the machine's address in cluster.yaml. */
export const addressOf = ({ features }: OrdinaryDay, { address, name }: Machine): string =>
  features.includes('host names') ? `${name}.lab.test` : address;

export const hasPassword = ({ features }: OrdinaryDay): boolean =>
  features.includes('password') || features.includes('deploy user');

export const replicasOf = ({ features }: OrdinaryDay, { hosts, replication }: Draft): number =>
  features.includes('object storage') ? 1 : Math.min(replication, hosts.filter(host => host?.be).length);

/** @param resting the index of the machine in maintenance */
export function ordinaryClusterYaml(
  day: OrdinaryDay,
  draft: Draft,
  stage: Stage,
  resting: number | null = null,
): string {
  const has = (feature: Feature): boolean => day.features.includes(feature);
  const present = stage.machines.flatMap((machine, index) => {
    const host = draft.hosts[index];
    return host == null ? [] : { host, machine, index, address: addressOf(day, machine) };
  });
  const entries = present
    .toSorted((a, b) => (day.lines[a.index] ?? 0) - (day.lines[b.index] ?? 0))
    .map(({ host, machine, index, address }) => ({
      address,
      ssh: { ...machine.entry.ssh, ...(has('host names') && { ssh_host: machine.address }) },
      ...entryOf(day, host),
      ...(index === resting && { maintenance: true }),
    }));
  const addresses = present.map(({ address }) => address);
  const yaml = {
    cluster: 'lab',
    starrocks: {
      version: stage.releases[draft.release],
      ...(hasPassword(day) && { password: true }),
      ...(has('deploy user') && { user: 'deployer' }),
    },
    master_host: present.find(({ index }) => index === draft.master)?.address,
    default_replication_num: replicasOf(day, draft),
    allow_outage: day.allow_outage,
    hosts: entries,
    defaults: defaultsOf(day, draft, stage),
    ...(has('proxy') && { clients: { hosts: addresses.slice(0, 2) } }),
    ...(has('monitoring') && { monitoring: { host: addresses[0] } }),
    ...(has('object storage') && {
      shared_data: {
        location: 's3://lake/starrocks',
        properties: { 'aws.s3.endpoint': stage.s3Endpoint, 'aws.s3.region': 'us-east-1' },
        secrets: { 'aws.s3.access_key': 'S3_ID', 'aws.s3.secret_key': 'S3_KEY' },
      },
    }),
    timeouts: { ssh: 20, query: 30, fe_ready: LIMIT_SECONDS, be_ready: LIMIT_SECONDS, drain: LIMIT_SECONDS },
  };
  return stringify(yaml, { aliasDuplicateObjects: false });
}

const LIMIT_SECONDS = patience(90_000) / 1000;

function defaultsOf({ features }: OrdinaryDay, { edit_log_port, query_port }: Draft, { machines }: Stage): Yaml {
  const bastion = machines.at(-1);
  const hasTls = features.includes('TLS');
  return {
    ...LAB_DEFAULTS,
    ssh: {
      ...(features.includes('sudo') && { user: users.sudo, sudo: true }),
      ...(features.includes('bastion') && { bastion: { host: bastion?.address, ...bastion?.entry.ssh } }),
    },
    ports: { edit_log_port, query_port },
    be_conf: QUICK_REPAIR.be_conf,
    fe_conf: {
      ...QUICK_REPAIR.fe_conf,
      ...(hasTls && { ssl_keystore_location: '/opt/starrocks/fe/conf/keystore.p12', ssl_force_secure_transport: true }),
    },
    ...(hasTls && {
      fe_files: { 'keystore.p12': KEYSTORE },
      fe_secrets: { ssl_keystore_password: 'KEYSTORE_PASSWORD', ssl_key_password: 'KEYSTORE_PASSWORD' },
    }),
  };
}

function entryOf({ features, live }: OrdinaryDay, host: DraftHost): Yaml {
  const mark = { [CHANGE_MARK]: 'yes' };
  const folders = [
    host.data === undefined ? USUAL_FOLDERS.be : `${host.data}/be`,
    ...(host.disks === 2 ? ['/data2/be'] : []),
  ];
  const backend = folders.join() !== USUAL_FOLDERS.be && { be: { storage: folders.map(path => ({ path })) } };
  const kind = features.includes('object storage') ? 'cn' : 'be';
  const hasFe = host.fe !== null;
  return {
    fe: host.fe ?? 'none',
    ...(host.be === 0 ? { [kind]: 'none' } : backend),
    ...(hasFe && host.fe_conf !== undefined && (live ? { fe_conf: { qe_slow_log_ms: 3000 } } : { fe_env: mark })),
    ...(host.be > 0 &&
      host.be_conf !== undefined &&
      (live ? { be_conf: { tablet_max_versions: 900 } } : { be_env: mark })),
    ...(hasFe && host.meta !== undefined && { folders: { fe_meta: `${host.meta}/fe` } }),
    ...(host.be > 0 && host.be_ports_moved && { ports: { heartbeat_service_port: 9150 } }),
    ...(host.be > 0 && host.location !== undefined && { labels: { location: host.location } }),
  };
}
