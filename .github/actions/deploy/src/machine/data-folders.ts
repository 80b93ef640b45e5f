import { hostPathOf } from './mounted-at.ts';

/**
 * Returns the folders on the machine in which a hand-made container keeps its FE metadata or BE data. An entry is null
 * if the folder is in the container's own layer.
 * @param conf the values of its fe.conf or be.conf
 */
export function handMadeDataFolders(
  kind: 'fe' | 'be',
  conf: ReadonlyMap<string, string>,
  mounts: Readonly<Record<string, string>>,
): (string | null)[] {
  const home = `/opt/starrocks/${kind}`;
  if (kind === 'fe') return [hostPathOf(conf.get('meta_dir') || `${home}/meta`, mounts)];
  // The value looks like `/d1,medium:HDD;/d2,medium:SSD`.
  const paths = (conf.get('storage_root_path') || `${home}/storage`).split(';').filter(part => part.trim() !== '');
  return paths.map(part =>
    hostPathOf(
      part
        .split(',')[0]
        ?.trim()
        .replace(/(?<=.)\/+$/, '') ?? '',
      mounts,
    ),
  );
}
