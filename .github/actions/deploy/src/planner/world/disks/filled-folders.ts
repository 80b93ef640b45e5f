import type { AuxiliaryServiceKind, CompiledHost, ServiceName } from '#compiler/contract/cluster-json.ts';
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
    ...folders.flatMap(({ use, host: path }) => (use === 'state-copy' ? { service, use, path } : [])),
    ...(kind === 'fe' ? [{ service, use: 'plugins', path: `${host.deploy_dir}/data/fe/plugins` } as const] : []),
    { service, use: 'state', path: serviceStateFolder(host, service) },
  ]),
  ...(host.tools ?? []).map(({ name, kind, data }) => ({ service: name, use: kind, path: data })),
];
