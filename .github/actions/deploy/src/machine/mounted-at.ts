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
