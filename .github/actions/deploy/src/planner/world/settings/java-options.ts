import { bytesPerUnit, mebibyte } from '#compiler/base/byte-size.ts';

const NEWER_JAVA_OPTS = [
  'JAVA_OPTS_FOR_JDK_11',
  'JAVA_OPTS_FOR_JDK_9_AND_LATER',
  'JAVA_OPTS_FOR_JDK_9',
];

/**
 * Returns the JVM options that the start script uses: the line for a later Java if there is one, else the general line.
 */
export const javaOptionsOf = (conf: ReadonlyMap<string, string>): string =>
  [...NEWER_JAVA_OPTS, 'JAVA_OPTS'].map(name => conf.get(name)).find(text => text !== undefined) ??
  '';

/** Returns the heap in MiB. start_fe.sh uses 8192 MiB if the conf names none; of several, Java uses the last. */
export function heapMib(conf: ReadonlyMap<string, string>): number {
  const lastOption = [...javaOptionsOf(conf).matchAll(/-Xmx(\d+)([kmgt]?)\b/gi)].at(-1);
  if (lastOption === undefined) return 8192;

  const [, amount, unit = ''] = lastOption;
  return (Number(amount) * bytesPerUnit(unit)) / mebibyte;
}
