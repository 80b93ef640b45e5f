/** A machine of the sandbox or of a lab. */
interface Machine {
  readonly deployDir: string;
  run(command: string): Promise<{ readonly stdout: string }>;
}

/** Prints the time and the beginning of each statement. StarRocks' own statements have no client with a port. */
const TIME_AND_STATEMENT = String.raw`s/^.*\[query\] \|Timestamp=([0-9]+)\|Client=[^|]+:[0-9]+\|.*\|Stmt=([^|]{0,60}).*/\1 \2/p`;

/**
 * Returns the first 60 characters of each statement that a client has sent to these FEs, as their audit logs have it.
 * @param sinceMs a time of `Date.now`
 */
export async function auditedStatements(
  machines: readonly Machine[],
  sinceMs: number,
): Promise<string[]> {
  const logs = await Promise.all(
    machines.map(machine =>
      machine.run(
        `find ${machine.deployDir} -name 'fe.audit.log*' -exec sed -nE '${TIME_AND_STATEMENT}' {} +`,
      ),
    ),
  );

  const entries = logs.flatMap(({ stdout }) => [...stdout.matchAll(/^(\d+) (.*)$/gm)]);
  return entries.flatMap(([, time, statement = '']) => (Number(time) >= sinceMs ? statement : []));
}

/** Returns lines such as `212 SHOW FRONTENDS`, the most frequent first. */
export function statementsByFrequency(statements: readonly string[]): string[] {
  const counts = new Map<string, number>();
  for (const statement of statements) {
    const kind = statement.replaceAll(/\d{2,}/g, 'N').slice(0, 32);
    counts.set(kind, (counts.get(kind) ?? 0) + 1);
  }
  return [...counts].sort(([, a], [, b]) => b - a).map(([kind, count]) => `${count} ${kind}`);
}
