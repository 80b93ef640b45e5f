/** The exchanges that a deploy may have with a machine. `a + b` are two requests that travel together. */

/** An FE machine that a run does not change is only locked, and keeps the record of the run. */
export const EXCHANGES_OF_BYSTANDER: readonly string[] = [
  'command',
  'session',
  'lock',
  'record + release',
];

/** The exchanges with a machine on which these services restart with new files. */
export const exchangesOfRestart = (...services: readonly string[]): string[] => [
  'command',
  // The question what could keep a service from starting again goes out while the session opens.
  'command + session',
  'lock',
  'stage + observe',
  ...services.flatMap(service =>
    service.endsWith('-be')
      ? [
          'writeRecord blacklisted',
          `activate ${service} + observe`,
          'writeRecord blacklisted + observe',
        ]
      : [`activate ${service} + observe`],
  ),
  'record + release',
];

/** A report does not count the beginning and the end of a session, and the number of observations depends on the waits. */
const UNCOUNTED = new Set(['session', 'release', 'observe']);

/** The requests of a deploy that restarts one BE with new files, if each of so many machines has an FE. */
export function requestsOfBeRestart(machines: number): string[] {
  const bystanders = Array.from({ length: machines - 1 }, () => EXCHANGES_OF_BYSTANDER).flat();

  return [...exchangesOfRestart('starrocks-be'), ...bystanders]
    .flatMap(exchange => exchange.split(' + '))
    .filter(request => !UNCOUNTED.has(request));
}

/** The counters in the report of that deploy. */
export function countersOfBeRestart(machines: number): Record<string, number> {
  const requests = requestsOfBeRestart(machines);
  const countOf = (name: string): number =>
    requests.filter(request => request.startsWith(name)).length;

  const counts = ['lock', 'stage', 'activate', 'record'].map(name => [name, countOf(name)]);
  return { connections: machines, ...Object.fromEntries(counts) };
}
