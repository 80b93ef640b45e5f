/** The unit of times in /proc/PID/stat (proc(5)). */
const TICK_MS = 10;

/** The place of `starttime` among the fields that follow the name of a process. proc(5) calls it field 22. */
const START_TIME_INDEX = 19;

/** In milliseconds since 1970, by the machine's clock. */
interface BootTimes {
  /** The times in the kernel's log count from here. */
  readonly kernelStartMs: number;
  /** A machine that is itself a container boots later than its kernel, with its first process. */
  readonly bootMs: number;
}

/**
 * Returns when a machine has booted; NaN if the files were not read.
 * @param bootFiles the text of /proc/uptime, followed by that of /proc/1/stat
 * @param nowMs the machine's time
 */
export function parseBootTimes(bootFiles: string, nowMs: number): BootTimes {
  const uptimeSeconds = Number.parseFloat(bootFiles);
  const kernelStartMs = nowMs - uptimeSeconds * 1000;

  // The name is in parentheses, and may have spaces.
  const fieldsAfterName = bootFiles.split(') ').at(-1)?.split(' ') ?? [];
  const firstProcessMs = kernelStartMs + Number(fieldsAfterName[START_TIME_INDEX]) * TICK_MS;

  return { kernelStartMs, bootMs: firstProcessMs <= nowMs ? firstProcessMs : kernelStartMs };
}
