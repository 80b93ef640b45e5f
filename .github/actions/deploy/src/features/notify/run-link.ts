import { outputWithoutWaiting } from '../../base/run-program.ts';
import type { ProcessEnvironment } from '../../remote/github/client.ts';
import { gitUrlHost } from '../../remote/github/server.ts';

interface RunPlace {
  /** The URL of a workflow run, or `user@machine`. */
  readonly run: string;
  readonly commit: string | null;
  /** A folder of the clone. */
  readonly folder: string;
}

/** Returns the page of the job on GitHub, GitLab or Jenkins, else that of the commit; null if there is neither. */
export async function linkOfRun(
  { run, commit, folder }: RunPlace,
  env: ProcessEnvironment,
): Promise<string | null> {
  const job = [run, env['CI_JOB_URL'], env['BUILD_URL']].find(url =>
    /^https?:\/\//.test(url ?? ''),
  );
  if (job !== undefined || commit === null) return job ?? null;

  const words = ['config', '--get', 'remote.origin.url'];
  const origin =
    (await outputWithoutWaiting('git', words, { cwd: folder, limitMs: 1000 }))?.trim() ?? '';
  // The link is built from these parts, because the URL may have a token in it.
  const host = gitUrlHost(origin);
  const [, path] = /^(?:[\w+]+:\/\/[^/]+\/|[^/:]+:\/?)([\w./-]+?)(?:\.git)?\/?$/.exec(origin) ?? [];

  // A host without a dot is an alias of ~/.ssh/config.
  if (path === undefined || !host?.includes('.')) return null;
  return `${origin.startsWith('http:') ? 'http' : 'https'}://${host}/${path}/commit/${commit}`;
}
