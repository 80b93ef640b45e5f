/**
 * Returns the path on the machine of a path in a container.
 * @param mounts path on the machine by path in the container
 * @returns null if the path is in the container's own layer
 */
export function hostPathOf(path: string, mounts: Readonly<Record<string, string>>): string | null {
  const [target] = Object.keys(mounts)
    .filter(one => path === one || path.startsWith(`${one}/`))
    .sort((a, b) => b.length - a.length);
  return target === undefined ? null : `${mounts[target]}${path.slice(target.length)}`;
}

/**
 * Returns the folders on the machine in which a manually started container keeps its FE metadata or BE data. An entry
 * is null if the folder is not mounted from the machine.
 * @param conf the values of the container's fe.conf or be.conf
 */
export function containerDataFoldersOnHost(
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
