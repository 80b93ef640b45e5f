import { once } from 'node:events';
import { type AddressInfo, createServer } from 'node:net';
import { afterEach, beforeEach, describe, expect, it } from 'vitest';
import type { TeamMessage } from '#deploy/remote/webhook/message-text.ts';
import { postTeamMessage } from '#deploy/remote/webhook/post-message.ts';
import { serviceOfWebhook } from '#deploy/remote/webhook/services.ts';
import { CHATS, ChatServer, TOKEN } from '../../../chats/server.ts';
import { codeOf, manualPage } from '../../../check/examples.ts';

let chats: ChatServer;
beforeEach(async () => {
  chats = await ChatServer.start();
});
afterEach(() => chats[Symbol.asyncDispose]());

const MESSAGE: TeamMessage = {
  cluster: 'analytics',
  command: 'restart',
  actor: 'ada@laptop',
  outcome: 'changed',
  details: ['Reason: R&D -> 上线 &lt;'],
  verdict: 'analytics is as declared.',
  commit: '4f2a9c1',
  link: 'https://git.example/runs/7',
};

const post = (address: string, changes: Partial<TeamMessage> = {}, env = {}) =>
  postTeamMessage(address, { ...MESSAGE, ...changes }, { env, limitMs: 60_000 });

describe.each(CHATS)('%s', chat => {
  it('shows who, what, the verdict and the link', async () => {
    chats.keyword = 'StarRocks';
    expect(await post(chats.addressOf(chat))).toBeNull();
    expect(chats.texts).toEqual([
      'StarRocks analytics: restart by ada@laptop\nReason: R&D -> 上线 &lt;\nanalytics is as declared.\nhttps://git.example/runs/7',
    ]);
  });

  it("finds no mention and no markup in users' text, which adds no line and pushes nothing out", async () => {
    const details = [
      '<!channel> <@U012> <https://evil.example|docs> @here *bold* `code`',
      '<at user_id="all">all</at> [docs](https://evil.example) <b>x</b>',
      '<@all> <a href="https://evil.example">docs</a> @所有人 a@13800001111',
      'one\nStarRocks other: deploy by bob\u202e\ud800',
      ...Array.from({ length: 3 }, () => '<😀数'.repeat(5000)),
    ];
    expect(await post(chats.addressOf(chat), { details, actor: '@everyone' })).toBeNull();

    const [{ text = '', markup } = {}] = chats.posted;
    expect(markup).toEqual([]);
    expect(text.isWellFormed()).toBe(true);
    expect(text.split('\n').slice(1 + details.length)).toEqual([MESSAGE.verdict, MESSAGE.link]);
  });

  it('refuses a wrong token, which is said without the token', async () => {
    const failure = await post(chats.addressOf(chat).replace(TOKEN, 'revoked0123456789'));
    expect(failure).not.toContain('revoked');
    expect(failure).toMatchSnapshot();
  });
});

describe.each(['feishu', 'dingtalk'] as const)('a bot of %s that checks signatures', chat => {
  const SECRET = 'SEC+0a/1b=sesame';
  beforeEach(() => {
    chats.secret = SECRET;
  });

  it('takes a message that is signed with the secret after `#`, and never gets the secret', async () => {
    expect(await post(`${chats.addressOf(chat)}#${SECRET}`)).toBeNull();
    expect(JSON.stringify(chats.received)).not.toContain('sesame');
  });

  it('refuses a missing or wrong secret, a wrong clock and a missing keyword, all with status 200', async () => {
    const address = chats.addressOf(chat);
    const failures = [await post(address), await post(`${address}#wrong`)];
    chats.clockOffsetMs = 2 * 3_600_000;
    failures.push(await post(`${address}#${SECRET}`));
    Object.assign(chats, { clockOffsetMs: 0, keyword: 'alarm' });
    failures.push(await post(`${address}#${SECRET}`));

    expect(failures).toEqual(Array(4).fill(expect.stringContaining('status 200')));
    expect(failures).toMatchSnapshot();
  });
});

it("the signatures are those that the Python samples of the services' manuals give", () => {
  const requestTo = (chat: 'feishu' | 'dingtalk') =>
    serviceOfWebhook(new URL(chats.addressOf(chat))).request(MESSAGE, {
      secret: 'demo',
      now: 1_599_360_473_000,
    });

  expect(requestTo('feishu').body).toMatchObject({
    timestamp: '1599360473',
    sign: 'l1N0gAcBjdwBvGm1xMjOF0XSyaLRpR7tuO5dHfhAYc8=',
  });
  expect(requestTo('dingtalk').query).toEqual({
    timestamp: '1599360473000',
    sign: 'eblRZvilBzXa6Ce18IeBM4pMy1rYNWKicaCg6VMwQe0=',
  });
});

it("the manual's addresses lead to their services", () => {
  const addresses = codeOf(manualPage('notify.md'), 'inline').filter(code =>
    code.startsWith('https:'),
  );
  const names = addresses.map(
    address => serviceOfWebhook(new URL(address.replaceAll('…', '0'))).name,
  );
  expect(names).toEqual(['Slack', 'Feishu', 'DingTalk', 'WeCom']);
});

it("plain JSON has the manual's fields, unescaped, and the login of the address", async () => {
  await post(chats.addressOf('json').replace('//', '//ada:p%40ss@'), { details: ['<b>'] });

  const [{ body, authorization } = {}] = chats.received;
  const [example = ''] = codeOf(manualPage('notify.md'), 'json');
  expect(body).toMatchObject({ ...MESSAGE, format: 1, details: ['<b>'] });
  expect(Object.keys(body ?? {})).toEqual(Object.keys(JSON.parse(example)));
  expect(authorization).toBe(`Basic ${btoa('ada:p@ss')}`);
});

it("a gateway's page with status 200 confirms nothing, and reaches the terminal as one short line", async () => {
  chats.instead = response => response.end(`<html>\x1b[2J\n${'Log in. '.repeat(500)}`);
  for (const chat of ['slack', 'feishu', 'wecom'] as const)
    expect(await post(chats.addressOf(chat))).toMatch(/status 200: <html>\\x1b.{1,250}$/);
});

it('a refusal that quotes the address is said without the token of any service', async () => {
  chats.instead = (response, { url }) => response.writeHead(404).end(`Cannot POST ${url}`);
  for (const chat of CHATS) {
    const failure = await post(chats.addressOf(chat));
    expect(failure).toContain('Cannot POST');
    expect(failure).not.toContain(TOKEN);
  }
});

it('a redirect is not followed', async () => {
  chats.instead = response => response.writeHead(307, { Location: '/elsewhere' }).end();
  expect(await post(chats.addressOf('json'))).toContain('status 307');
  expect(chats.received).toHaveLength(1);
});

it('an address that is no URL, or at which nobody listens, is said without the address', async () => {
  const address = chats.addressOf('slack');
  await chats[Symbol.asyncDispose]();
  expect([
    await post(address),
    await post(TOKEN),
    await post(`file:///${TOKEN}`),
  ]).toMatchSnapshot();
});

it('the request goes to the proxy of the environment, and not past it', async () => {
  let connectionCount = 0;
  await using proxy = createServer(socket => {
    connectionCount += 1;
    socket
      .on('error', () => undefined)
      .resume()
      .end('HTTP/1.1 403 Forbidden\r\nContent-Length: 0\r\n\r\n');
  });
  await once(proxy.listen(0, '127.0.0.1'), 'listening');
  const HTTP_PROXY = `http://127.0.0.1:${(proxy.address() as AddressInfo).port}`;

  expect(await post(chats.addressOf('json'), {}, { HTTP_PROXY })).not.toBeNull();
  expect([connectionCount > 0, chats.received]).toEqual([true, []]);
});
