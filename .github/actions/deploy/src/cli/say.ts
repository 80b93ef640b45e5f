/** Writes a line to standard output. */
export const printLine = (text: string): void => void process.stdout.write(`${text}\n`);

/** Writes a line for the person to standard error, because a program may read standard output. */
export const printNotice = (text: string): void => void process.stderr.write(`${text}\n`);
