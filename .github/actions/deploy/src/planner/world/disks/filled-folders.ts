import type {
  AuxiliaryServiceKind,
  CompiledHost,
  ServiceName,
} from '#compiler/contract/cluster-json.ts';
import { beStateFolderName } from '#compiler/emit/service-folders.ts';
import { nodeServicesOf, serviceStateFolder } from '../nodes/placement.ts';
import { type WrittenUse, writtenFoldersOf } from './written-folders.ts';

export interface FilledFolder {
  readonly service: ServiceName;
  readonly use: WrittenUse | 'cache' | 'plugins' | 'state' | 'state-copy' | AuxiliaryServiceKind;
  readonly path: string;
}

/** Returns every folder in which a container creates files. A deploy records which are ours, and `destroy` clears those. */
export const filledFoldersOf = (host: CompiledHost): FilledFolder[] => [
  ...writtenFoldersOf(host).map(
    ({ service: { name }, use, host: path }): FilledFolder => ({
      service: name,
      use: name === 'starrocks-cn' && use === 'storage' ? 'cache' : use,
      path,
    }),
  ),
  ...nodeServicesOf(host).flatMap(({ name: service, kind, folders }): FilledFolder[] => [
    ...folders.flatMap(({ use, host: path }) =>
      use === 'state-copy' ? { service, use, path } : [],
    ),
    ...(kind === 'fe'
      ? [{ service, use: 'plugins', path: `${host.deploy_dir}/data/fe/plugins` } as const]
      : []),
    { service, use: 'state', path: serviceStateFolder(host, service) },
    ...(service === 'starrocks-cn'
      ? [
          {
            service,
            use: 'state',
            path: `${host.deploy_dir}/state/${beStateFolderName('cn')}`,
          } as const,
        ]
      : []),
  ]),
  ...(host.tools ?? []).map(({ name, kind, data }) => ({ service: name, use: kind, path: data })),
];

const STORAGE_NAMES = `data meta persistent snapshot trash tmp clone replication unused
  error_log rejected_record mini_download dpp_download align_tag spill datacache
  starlet_cache .testfile starrocks-ha.stamp starrocks-ha.owner starrocks-ha.*.new
  .starrocks-ha-copy cluster_id`;

/**
 * Shell patterns for all that a container or a deploy puts into a folder (olap_define.h, Log4jConfig.java). The id comes
 * last. For `destroy`, a pattern is no proof: it only spares what a person has put into a folder of ours.
 */
export const USUAL_NAMES: Readonly<Record<Exclude<FilledFolder['use'], 'state'>, string>> = {
  meta: 'bdb .starrocks-ha-copy image',
  storage: STORAGE_NAMES,
  cache: STORAGE_NAMES,
  spill: 'data',
  log: `fe.log* fe.*.log* be.INFO* be.WARNING* be.ERROR* be.FATAL* be.gc.log*
  cn.INFO* cn.WARNING* cn.ERROR* cn.FATAL* fe.out* be.out* cn.out* jni.*.log*
  jni.log* proc_profile spark_launcher_log`,
  plugins: '*',
  'state-copy': 'peers joining founding refused member',
  // The name of a block is a ULID.
  prometheus: 'wal chunks_head lock queries.active 01????????????????????????',
  alertmanager: 'nflog silences',
  grafana: 'grafana.db grafana.db-* plugins png csv pdf alerting unified-search',
  haproxy: 'admin.sock',
  keepalived: 'state',
};
