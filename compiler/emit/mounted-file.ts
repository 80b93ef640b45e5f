import { npmCommand } from '../base/command-text.ts';
import type { ServiceName } from '../contract/cluster-json.ts';
import type { ContainerFile } from '../model/cluster.ts';

/** A file of a host's folder, and the services that mount it. */
export interface MountedFile {
  readonly path: string;
  readonly text: string;
  readonly mode: '0644' | '0755';
  readonly services: readonly ServiceName[];
}

/**
 * Describes a non-executable file that containers mount.
 * @param services the services that restart when the file changes
 */
export const mountedFile = (
  path: string,
  text: string,
  ...services: ServiceName[]
): MountedFile => ({
  path,
  text,
  mode: '0644',
  services,
});

/** Returns the files to generate for those entries whose content is written inline in cluster.yaml. */
export const embeddedFileMounts = (
  files: readonly ContainerFile[],
  ...services: ServiceName[]
): MountedFile[] =>
  files.flatMap(({ source, text }) =>
    text === null ? [] : [mountedFile(source.slice('./'.length), text, ...services)],
  );

/** Compiled files begin with this sentence. */
export const GENERATED_NOTICE = `Compiled from cluster.yaml: change that file and run \`${npmCommand('compile')}\`.`;
