import { relative, sep } from 'node:path';

/** Returns the folder in which the user typed the command. `npm run` leaves that folder, but passes it in INIT_CWD. */
export function invocationFolder(): string {
  const { npm_lifecycle_event: script, INIT_CWD: started } = process.env;
  return script === undefined || started === undefined ? process.cwd() : started;
}

/** Returns a path as the person's shell finds it. That differs if npm has gone up from a folder such as clusters/staging. */
export function pathAtPrompt(path: string): string {
  const prompt = invocationFolder();
  return prompt.startsWith(process.cwd() + sep) ? relative(prompt, path) : path;
}
