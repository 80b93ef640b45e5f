/** Returns the folder in which the user typed the command. `npm run` leaves that folder, but passes it in INIT_CWD. */
export function invocationFolder(): string {
  const { npm_lifecycle_event: script, INIT_CWD: started } = process.env;
  return script === undefined || started === undefined ? process.cwd() : started;
}
