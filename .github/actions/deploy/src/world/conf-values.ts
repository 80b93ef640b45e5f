const LATER = ['JAVA_OPTS_FOR_JDK_11', 'JAVA_OPTS_FOR_JDK_9_AND_LATER', 'JAVA_OPTS_FOR_JDK_9'];

/** Returns the JVM options that the start script uses: the line for a later Java if there is one, else the general line. */
export const javaLine = (conf: ReadonlyMap<string, string>): string =>
  [...LATER, 'JAVA_OPTS'].map(name => conf.get(name)).find(text => text !== undefined) ?? '';

/** Returns the heap in MiB. start_fe.sh uses 8192 MiB if the conf names none; of several, Java uses the last. */
export function heapMib(conf: ReadonlyMap<string, string>): number {
  const last = [...javaLine(conf).matchAll(/-Xmx(\d+)([kmgt]?)\b/gi)].at(-1);
  if (last === undefined) return 8192;
  return (Number(last[1]) * 1024 ** ' kmgt'.indexOf(last[2]?.toLowerCase() || ' ')) / 2 ** 20;
}

/** Returns a value as a conf file has it: StarRocks shows a list as `[a, b]`. */
export const asWritten = (shown: string): string => shown.replace(/^\[(.*)\]$/, '$1').replaceAll(', ', ',');

/**
 * An FE reads its conf as Java does properties: with `=`, `:` or a blank behind the key. A no-break space or a byte order
 * mark is part of the key for StarRocks, which then ignores the line.
 */
const setting =
  /^[ \t\f]*(?:([A-Za-z_][\w.]*)[ \t\f]*=|([a-z][a-z0-9]*_\w*)(?:[ \t\f]*:|[ \t\f]))[ \t\f]*(.*?)[ \t\f]*$/;

/** Reads lines `key = value`, and fills in ${VARIABLES} as StarRocks does. */
export function confValues(text: string, env: Readonly<Record<string, string>>): Map<string, string> {
  return new Map(
    text.split(/\r\n|\n|\r/).flatMap(line => {
      const match = setting.exec(line);
      if (match === null) return [];
      const value = (match[3] ?? '').replace(/\$\{(\w+)\}/g, (whole, name: string) => env[name] ?? whole);
      return [[match[1] ?? match[2] ?? '', value] as const];
    }),
  );
}
