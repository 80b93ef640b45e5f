/** Writes a line of the answer. */
export const print = (text: string): void => void process.stdout.write(`${text}\n`);

/** Writes a line for the person, apart from the answer, which a program may read. */
export const say = (text: string): void => void process.stderr.write(`${text}\n`);
