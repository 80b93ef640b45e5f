import { parseDocument } from 'yaml';
import { schemaKeys } from '#compiler/schema/keys.ts';

/** Almost every key that the schema knows. */
const written = `cluster: analytics
starrocks: { version: 3.3.18, canary: { version: 3.3.19, hosts: [192.168.1.11], image: "reg:5000/be:3.3.19" }, user: starrocks_ha, password: ANALYTICS_ROOT_PASSWORD }
master_host: 192.168.1.10
images: { fe: "reg:5000/fe:3.3.18", be: "reg:5000/be:3.3.18", over_ssh: false, prometheus: "reg:5000/prometheus:v3.13.7", alertmanager: "reg:5000/alertmanager:v0.35.1", grafana: "reg:5000/grafana:13.3.3" }
monitoring: { host: 192.168.1.11, open: [grafana], ports: { prometheus: 19090, alertmanager: 19093, grafana: 13000 }, retention: 90d, alertmanager_files: { alertmanager.yml: /etc/alertmanager.yml } }
backup: { location: "s3://backups/a", properties: { aws.s3.region: eu-central-1 }, secrets: { aws.s3.access_key: ID, aws.s3.secret_key: KEY } }
default_replication_num: 3
kafka_host: kafka.internal
firewall: { loaders: [10.0.4.0/24], allow: [10.0.5.0/24], trusted: [10.0.9.2] }
allow_outage: true
max_unavailable: 34%
interrupt_jobs: true
restart_window: Mon-Fri 02:00-05:00 Europe/Berlin
notify: TEAM_WEBHOOK
skip_metadata_image: 4.1.8
variables: { query_timeout: 600 }
accounts: { roles: { analyst: [OPERATE ON SYSTEM] }, users: { ann: { ldap: true } }, resource_groups: { bi: { users: [ann], cpu_weight: 4, mem_limit: 30% } } }
timeouts: { ssh: 1, query: 2, pull: 3, fe_ready: 4, be_ready: 5, image: 8, jobs: 9, drain: 7, lock: 6 }
defaults:
  fe: none
  be: { count: 1, mem_limit: 40G, cpuset: 0-15, storage: &disks [{ path: /d1/be, medium: SSD, capacity: 1T }, { path: /d2/be }], instances: [{ storage: *disks, mem_limit: 41G, cpuset: 0-7, ports: {}, be_conf: { arrow_flight_port: 9419 } }] }
  ports: { http_port: 18030, rpc_port: 19020, query_port: 19030, edit_log_port: 19010, be_port: 19060, be_http_port: 18040, heartbeat_service_port: 19050, brpc_port: 18060, starlet_port: 19070 }
  ulimits: { nofile: 70000, nproc: 20000, core: 0, memlock: -1, stack: -1 }
  labels: { location: rack:r1 }
  resources: { memory: 64G, fe_heap: 8G, fe_cpus: 4, be_cpus: 12.5 }
  fe_conf: { max_query_retry_time: 3 }
  be_conf: { base_compaction_check_interval_seconds: 120 }
  fe_java_options: -Djava.security.krb5.conf=/etc/krb5.conf
  be_java_options: -Xmx8g
  fe_env: { TZ: Asia/Shanghai }
  fe_secrets: { ssl_keystore_password: KEYSTORE_PASSWORD }
  be_secrets: { object_storage_secret_access_key: S3_SECRET_KEY }
  fe_files: { keystore.p12: /etc/starrocks/keystore.p12, /etc/krb5.conf: /etc/krb5.conf }
  be_files: { /etc/krb5.conf: "[libdefaults]\\n" }
  extra_hosts: { namenode.internal: 192.168.1.50 }
  be_env: { AWS_REGION: eu-central-1 }
  deploy_dir: /srv/starrocks
  folders: { fe_meta: /data/fe/meta, fe_log: /var/log/starrocks/fe, be_log: /var/log/starrocks/be, be_spill: /nvme/spill }
  ssh: { user: deploy, port: 2222, sudo: true, bastion: { host: gate, port: 22, user: jump, host_key: "SHA256:2ZRVFwGrqbGm1z1ZqWLTqSvxKpRk0wQSbiD5eLxtdIA" } }
hosts:
  - { address: 192.168.1.10, fe: follower, cn: { mem_limit: 4G, cache: [/ssd1/cn], ports: {}, be_conf: {} } }
  - 192.168.1.11
  - address: 192.168.1.12
    maintenance: true
    disks_lost: true
    fe: observer
    be: { count: 2, mem_limit: 20G, storage: [{ path: /d1/be, medium: HDD, capacity: 500G }], instances: [{}, { storage: [{ path: /d3/be, medium: SSD, capacity: 1T }], mem_limit: 22G, ports: { be_port: 29060, be_http_port: 28040, heartbeat_service_port: 29050, brpc_port: 28060, starlet_port: 29070 } }] }
    ports: { be_port: 9160, be_http_port: 8140, heartbeat_service_port: 9150, brpc_port: 8160, starlet_port: 9170 }
    ulimits: { nofile: 80000, nproc: 30000 }
    labels: { location: rack:r2 }
    resources: { memory: 128G, fe_heap: 16G }
    fe_conf: {}
    be_conf: {}
    deploy_dir: /srv/other
    ssh: { user: ops, port: 22, ssh_host: db-3, sudo: false, host_key: ssh-ed25519 AAAAC3NzaC1lZDI1NTE5AAAAIJShSwMK8ILO23Hj6XntBTsulJH8qGpANzUpeoaXBWbG, bastion: { host: gate2, port: 22, user: jump, host_key: "SHA256:2ZRVFwGrqbGm1z1ZqWLTqSvxKpRk0wQSbiD5eLxtdIA" } }
`;

/** A file with every key: newer ones have the value of their example. */
export const everyKey = schemaKeys().reduce((text, { path, name, examples }) => {
  if (/[[\]]|^shared_data/.test(path) || new RegExp(`\\b${name}:`).test(text)) return text;
  const file = parseDocument(text);
  file.setIn(path.split('.'), examples[0]);
  return String(file);
}, written);

/** The keys that a file with BEs cannot have. */
export const shared = `cluster: lake
starrocks: { version: 4.1.8 }
master_host: 192.168.1.20
hosts: [192.168.1.20]
shared_data: { location: "s3://lake/a", properties: { aws.s3.region: eu-central-1 }, secrets: { aws.s3.access_key: ID, aws.s3.secret_key: KEY } }
`;
