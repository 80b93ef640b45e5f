import { execFile } from 'node:child_process';
import { unescape as decodePercents } from 'node:querystring';
import { redactText } from '../../base/safe-text/redact.ts';
import { escapeControlCharacters, shortenText } from '../../base/safe-text/visible.ts';
import type { ProcessEnvironment } from '../github/client.ts';
import type { TeamMessage } from './message-text.ts';
import { serviceOfWebhook } from './services.ts';

interface PostLimits {
  /** Names the proxy and further certificates, if there are any. */
  readonly env: ProcessEnvironment;
  readonly limitMs: number;
}

/**
 * Sends a message once. It follows no redirect and tries no second time, because the first may have arrived.
 * @param address the webhook's URL; what follows `#` is the secret of the signature, and is never sent
 * @returns null if the service has confirmed the message; otherwise a sentence that says why not, without the address
 */
export async function postTeamMessage(
  address: string,
  message: TeamMessage,
  limits: PostLimits,
): Promise<string | null> {
  const url = URL.parse(address.trim());
  if (url === null || !['http:', 'https:'].includes(url.protocol))
    return 'The address does not begin with https:// or http://.';

  const secret = decodePercents(url.hash.slice(1));
  const login = decodePercents(`${url.username}:${url.password}`);
  const service = serviceOfWebhook(url);
  const { body, query = {} } = service.request(message, { secret, now: Date.now() });

  // `fetch` takes no login in the address.
  const target = Object.assign(new URL(url), { hash: '', username: '', password: '' });
  for (const [name, value] of Object.entries(query)) target.searchParams.set(name, value);
  const headers = {
    'Content-Type': 'application/json; charset=utf-8',
    ...(login !== ':' && { Authorization: `Basic ${Buffer.from(login).toString('base64')}` }),
  };

  const answer = await postInOwnProcess(
    { url: target.href, headers, body: JSON.stringify(body) },
    limits,
  );
  if ('failure' in answer) return `${service.name} ${answer.failure}.`;

  const { status, text } = answer;
  if (status >= 200 && status < 300 && service.confirms(text)) return null;

  // An answer may quote the address, whose secret can be any of its longer parts.
  const parts = [...url.pathname.split('/'), ...target.searchParams.values(), url.password];
  const masked = redactText(text, [
    secret,
    login,
    url.pathname,
    ...parts.filter(({ length }) => length >= 8),
  ]);
  const words = shortenText(escapeControlCharacters(masked.trim()), 200);
  return `${service.name} refused it with status ${status}${words && `: ${words}`}.`;
}

type Answer = { readonly status: number; readonly text: string } | { readonly failure: string };

const POST_SCRIPT = `
require('node:stream/consumers').json(process.stdin)
  .then(({ url, ...request }) => fetch(url, { ...request, method: 'POST', redirect: 'manual' }))
  .then(async response => ({ status: response.status, text: (await response.text()).slice(0, 65536) }))
  .catch(error => ({ failure: 'was not reached: ' + (error.cause?.code ?? error.name) }))
  .then(answer => process.stdout.write('\\n' + JSON.stringify(answer), () => process.exit()));`;

/**
 * Node cannot cancel a name lookup, and waits for it before it exits. So only a process that we can kill keeps the limit.
 * The request goes through standard input, because other users can read a process's arguments.
 */
function postInOwnProcess(request: object, { env, limitMs }: PostLimits): Promise<Answer> {
  const options = {
    env: { ...env, NODE_USE_ENV_PROXY: '1' },
    timeout: Math.max(1, Math.floor(limitMs)),
    killSignal: 'SIGKILL',
  } as const;

  return new Promise(resolve => {
    const child = execFile(process.execPath, ['-e', POST_SCRIPT], options, (error, stdout) =>
      resolve(error?.killed ? { failure: 'did not answer in time' } : answerInOutput(stdout)),
    );
    child.stdin?.on('error', () => undefined).end(JSON.stringify(request));
  });
}

/** A module that NODE_OPTIONS loads may have printed something before. */
function answerInOutput(stdout: string): Answer {
  try {
    return JSON.parse(stdout.slice(stdout.lastIndexOf('\n')));
  } catch {
    return { failure: 'was not reached: the process that sends has failed' };
  }
}
