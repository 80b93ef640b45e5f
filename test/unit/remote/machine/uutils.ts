import { existsSync } from 'node:fs';

/** The coreutils of Ubuntu 25.10 and later, where `.ci/run` installs them. */
export const uutils = '/usr/local/lib/uutils/bin';

export const withoutUutils = !existsSync(uutils);
