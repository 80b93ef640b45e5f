/** Whether `version` is newer than `reference`. The parts are compared as numbers, so 1.10.0 is newer than 1.9.2. */
export function isNewerProgramVersion(version: string, reference: string): boolean {
  const parts = version.split('.').map(Number);
  const referenceParts = reference.split('.').map(Number);

  const firstDifference = parts.findIndex((part, index) => part !== referenceParts[index]);
  return (
    firstDifference !== -1 && (parts[firstDifference] ?? 0) > (referenceParts[firstDifference] ?? 0)
  );
}
