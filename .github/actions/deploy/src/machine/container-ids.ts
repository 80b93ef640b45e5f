/**
 * Returns the container ids in the cgroup paths of a process. Docker, podman and containerd all put the 64 hex digits
 * into the path; the rest of the path depends on settings such as Docker's `cgroup-parent`.
 */
export const containerIdsInCgroups = (cgroups: string): readonly string[] => cgroups.match(/[0-9a-f]{64}/g) ?? [];
