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
const attend: AttendProxy = (name, wait, login) => {
  if (process.stderr.isTTY !== true) return login(wait);
  const show = (text: string) => void process.stderr.write(text.split('\n').map(escapeOutputLine).join('\n'));
  return terminal.run(() =>
    withProgressHidden(() => {
      printNotice(`Connecting through ${name} …`);
      return login({ ...wait, limitSeconds: Math.max(wait.limitSeconds, ATTENDED_SECONDS), show });
    }),
  );
};

/** The routes of the person at the terminal. The plan and the deploy of one command share their logins to jump hosts. */
export const USER_ROUTES = new SshRoutes(
  attend,
  sentence => void withProgressHidden(async () => printNotice(`warning: ${escapeControlCharacters(sentence)}`)),
);

/** Asks a machine for its host key, over the route that a login would take. @throws DeployError E_UNREACHABLE */
export const fetchHostKeyAsUser = (
  server: SshRouteRequest['server'],
  limitSeconds: number,
  tunnel: SshRouteRequest['tunnel'] = null,
): Promise<HostKey> =>
  USER_ROUTES.reach({ server, tunnel, limitSeconds, signal: new AbortController().signal }, async dial =>
    fetchHostKey(server, limitSeconds, await dial()),
  );
