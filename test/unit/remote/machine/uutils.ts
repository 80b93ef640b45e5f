import { existsSync } from 'node:fs';

/** The coreutils of Ubuntu 25.10 and later, where `.ci/run` installs them. */
export const uutils = '/usr/local/lib/uutils/bin';

/** May what needs them be left out? With `LAB=required` it must not. */
export const withoutUutils = !existsSync(uutils) && process.env['LAB'] !== 'required';
