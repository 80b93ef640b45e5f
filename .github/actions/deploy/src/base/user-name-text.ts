/** The names of a directory, such as `CORP\ops` or `ops@corp.example`, hold characters that other formats read as syntax. */

/** Returns the line of sudoers(5) that lets this user become root without a password. */
export const sudoersLine = (user: string): string =>
  `${user.replace(/[\s\\!=:,()#%+]/g, '\\$&')} ALL=(ALL) NOPASSWD: ALL`;

/** Returns the name as a value in a flow mapping of YAML. */
export const userAsYaml = (user: string): string =>
  /^[A-Za-z_][\w.@-]*$/.test(user) ? user : JSON.stringify(user);
