import { parse } from 'yaml';
import type { CompiledHost, ServiceName } from '../contract/cluster-json.ts';
import type { EnvValues } from './env-text.ts';
import type { MountedFile } from './mounted-file.ts';
import type { ServiceTexts } from './service-digest.ts';
import { type RenderCache, serviceDefinitionJson } from './shared.ts';

/**
 * Returns the texts that a service reads, from the folder of its machine.
 * @param files texts by path
 */
export function serviceTextsInFolder(
  host: CompiledHost,
  name: ServiceName,
  files: ReadonlyMap<string, string>,
  shared: RenderCache,
): ServiceTexts {
  const { services } = parse(files.get('docker-compose.yml') ?? '{}') as { services?: Record<string, object> };
  const definition = serviceDefinitionJson(services?.[name] ?? {});
  const mounted = host.files.flatMap(({ path, mode, service }): MountedFile[] => {
    // A file without a service is mounted by several services or by none, so look for it in the definition.
    const isMounted = service === name || (service === null && definition.includes(`/${path}`));
    return isMounted ? [{ path, mode, text: files.get(path) ?? '', services: [name] }] : [];
  });
  const env = envOf(files.get('.env') ?? '');
  return { name, definition, env, deploy_dir: host.deploy_dir, files: mounted, shared };
}

const envOf = (text: string): EnvValues =>
  Object.fromEntries(
    text.split('\n').flatMap(line => {
      const [, key, value = ''] = /^(\w+)=(.*)$/.exec(line) ?? [];
      return key === undefined ? [] : [[key, value] as const];
    }),
  );
