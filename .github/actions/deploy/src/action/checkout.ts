/** Git in the checkout of a job. */
import { DeployError } from '../base/error.ts';
import { runProgram } from '../base/run-program.ts';

/**
 * Runs git, and returns its output.
 * @param settings of git. They travel in the environment, because every process can read a command line.
 * @throws DeployError E_GIT
 */
export async function gitInCheckout(
  words: readonly string[],
  settings: Readonly<Record<string, string>> = {},
): Promise<string> {
  const pairs = Object.entries(settings);
  const env = Object.fromEntries([
    ...Object.entries(process.env),
    ['GIT_CONFIG_COUNT', String(pairs.length)],
    ...pairs.flatMap(([key, value], index) => [
      [`GIT_CONFIG_KEY_${index}`, key],
      [`GIT_CONFIG_VALUE_${index}`, value],
    ]),
  ]);

  const { exitCode, stdout, stderr } = await runProgram('git', words, { env });
  if (exitCode === 0) return stdout.trimEnd();

  throw new DeployError({
    code: 'E_GIT',
    message: `git ${words[0]} failed: ${stderr.trim()}`,
    hint: 'The job needs a checkout of the repository, with fetch-depth: 0.',
  });
}

/** Returns the settings with which git logs in to GitHub. The checkout has left no credentials. */
export const gitLoginSettings = (serverUrl: string, token: string): Record<string, string> => ({
  [`http.${serverUrl}/.extraheader`]: `Authorization: Basic ${Buffer.from(`x-access-token:${token}`).toString('base64')}`,
});
