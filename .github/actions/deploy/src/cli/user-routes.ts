import { Semaphore } from '../base/async-limits.ts';
import { escapeControlCharacters, escapeOutputLine } from '../base/safe-text/visible.ts';
import { fetchHostKey } from '../remote/ssh/host-key.ts';
import type { HostKey } from '../remote/ssh/known-hosts.ts';
import type { AttendProxy } from '../remote/ssh/proxies.ts';
import { type SshRouteRequest, SshRoutes } from '../remote/ssh/routes.ts';
import { withProgressHidden } from './ask.ts';
import { printNotice } from './output.ts';

/** How long a proxy may wait for a person who types a code, or logs in with a browser. */
const ATTENDED_SECONDS = 60;

const terminal = new Semaphore(1);

/** `ssh` asks on the terminal itself, also while standard input is a pipe. */
const attendProxy: AttendProxy = (name, wait, login) => {
  if (process.stderr.isTTY !== true) return login(wait);

  const show = (text: string) =>
    void process.stderr.write(text.split('\n').map(escapeOutputLine).join('\n'));
  return terminal.run(() =>
    withProgressHidden(() => {
      printNotice(`Connecting through ${name} …`);
      return login({ ...wait, limitSeconds: Math.max(wait.limitSeconds, ATTENDED_SECONDS), show });
    }),
  );
};

/** The routes of the person at the terminal. The plan and the deploy of one command share their logins to jump hosts. */
export const USER_ROUTES = new SshRoutes(
  attendProxy,
  sentence =>
    void withProgressHidden(async () =>
      printNotice(`warning: ${escapeControlCharacters(sentence)}`),
    ),
);

export interface FetchedHostKey extends HostKey {
  /** The bastion and the settings of ~/.ssh/config that led to the server. */
  readonly route?: readonly string[];
}

/** Asks a machine for its host key, over the route that a login would take. @throws DeployError E_UNREACHABLE */
export async function fetchHostKeyAsUser(
  server: SshRouteRequest['server'],
  limitSeconds: number,
  tunnel: SshRouteRequest['tunnel'] = null,
): Promise<FetchedHostKey> {
  const request = { server, tunnel, limitSeconds, signal: new AbortController().signal };
  const key = await USER_ROUTES.reach(request, async dial =>
    fetchHostKey(server, limitSeconds, await dial()),
  );
  return { ...key, route: await USER_ROUTES.describeRoute(request) };
}
