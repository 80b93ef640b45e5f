/**
 * The webhooks of four chat services on loopback. Each refuses what its documentation says that it refuses, and finds
 * the mentions and the markup that it describes. No real service has confirmed these answers.
 * - Slack: https://api.slack.com/reference/surfaces/formatting, and the error names of its incoming webhooks.
 * - Feishu: https://open.feishu.cn/document/client-docs/bot-v3/add-custom-bot
 * - DingTalk: its page on custom robots, with the code 310000 for each security setting.
 * - WeCom: https://developer.work.weixin.qq.com/document/path/99110
 */
import { createHmac } from 'node:crypto';
import { once } from 'node:events';
import { createServer, type IncomingMessage, type ServerResponse } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text as readText } from 'node:stream/consumers';

export const TOKEN = '0a1b2c3d4e5f6a7b8c9d0e1f';

const PATHS = {
  slack: `/services/T0001/B0002/${TOKEN}`,
  feishu: `/open-apis/bot/v2/hook/${TOKEN}`,
  dingtalk: `/robot/send?access_token=${TOKEN}`,
  wecom: `/cgi-bin/webhook/send?key=${TOKEN}`,
  json: `/hooks/${TOKEN}`,
} as const;

export type Chat = keyof typeof PATHS;
export const CHATS = Object.keys(PATHS) as Chat[];

/** A message as the group sees it. */
interface Posted {
  readonly text: string;
  /** The mentions, links with another label, and tags that the service has found. */
  readonly markup: readonly string[];
}

/** The fields of all services. */
interface Payload {
  readonly text?: string & { content?: string; mentioned_list?: []; mentioned_mobile_list?: [] };
  readonly content?: { text?: string };
  readonly msgtype?: string;
  readonly msg_type?: string;
  readonly mrkdwn?: boolean;
  readonly timestamp?: unknown;
  readonly sign?: string;
  readonly at?: object;
}

interface Received {
  readonly url: URL;
  readonly raw: string;
  /** Null unless the body is JSON, and is declared so. */
  readonly body: Payload | null;
  readonly authorization: string | undefined;
}

type Answer = readonly [status: number, body: string | object, posted?: Posted];

const HOUR_MS = 3_600_000;
const matches = (text: string, pattern: RegExp): string[] => text.match(pattern) ?? [];

export class ChatServer implements AsyncDisposable {
  readonly posted: Posted[] = [];
  readonly received: Received[] = [];
  /** The bot's security settings. */
  secret: string | null = null;
  keyword: string | null = null;
  /** How far the service's clock is ahead. */
  clockOffsetMs = 0;
  /** Answers in place of the service. */
  instead: ((response: ServerResponse, request: IncomingMessage) => void) | null = null;
  readonly #server = createServer((request, response) => void this.#serve(request, response));

  static async start(): Promise<ChatServer> {
    const chats = new ChatServer();
    await once(chats.#server.listen(0, '127.0.0.1'), 'listening');
    return chats;
  }

  get origin(): string {
    return `http://127.0.0.1:${(this.#server.address() as AddressInfo).port}`;
  }

  get texts(): string[] {
    return this.posted.map(({ text }) => text);
  }

  addressOf(chat: Chat): string {
    return this.origin + PATHS[chat];
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.#server.closeAllConnections();
    await new Promise(done => this.#server.close(done));
  }

  async #serve(request: IncomingMessage, response: ServerResponse): Promise<void> {
    const raw = await readText(request);
    const { authorization, 'content-type': type = '' } = request.headers;
    const isJson = request.method === 'POST' && type.startsWith('application/json');
    const url = new URL(request.url ?? '', this.origin);
    const received = { url, raw, body: isJson ? JSON.parse(raw) : null, authorization };
    this.received.push(received);
    if (this.instead !== null) return this.instead(response, request);

    const [status, body, posted] = this.#answer(received);
    if (posted !== undefined) this.posted.push(posted);
    response.writeHead(status).end(typeof body === 'string' ? body : JSON.stringify(body));
  }

  #answer(received: Received): Answer {
    const { pathname } = received.url;
    if (pathname.startsWith('/services/')) return this.#slack(received);
    if (pathname.startsWith('/open-apis/')) return this.#feishu(received);
    if (pathname === '/robot/send') return this.#dingTalk(received);
    if (pathname === '/cgi-bin/webhook/send') return this.#weCom(received);

    if (pathname !== PATHS.json) return [404, `Cannot POST ${pathname}`];
    // Chats that copy Slack's format, such as Mattermost, take a plain `@name` for a mention.
    const text = String(received.body?.text);
    return [204, '', { text, markup: matches(text, /\B@\w+|<.*?>|\]\(/g) }];
  }

  #slack({ url, body }: Received): Answer {
    if (url.pathname !== PATHS.slack) return [404, 'no_service'];
    if (body === null) return [400, 'invalid_payload'];
    if (typeof body.text !== 'string' || body.text === '') return [400, 'no_text'];

    const markup = [
      ...matches(body.text, /<.*?>|\B@\w+/g),
      ...(body.mrkdwn === false ? [] : matches(body.text, /([*_~`]).+?\1/g)),
    ];
    const text = body.text.replaceAll('&lt;', '<').replaceAll('&gt;', '>').replaceAll('&amp;', '&');
    return [200, 'ok', { text, markup }];
  }

  #feishu({ url, raw, body }: Received): Answer {
    if (url.pathname !== PATHS.feishu)
      return [200, { code: 19001, msg: 'param invalid: incoming webhook access token invalid' }];

    const text = body?.msg_type === 'text' ? body.content?.text : undefined;
    if (typeof text !== 'string' || Buffer.byteLength(raw) > 20_000)
      return [400, { code: 9499, msg: 'Bad Request', data: {} }];

    const sign = createHmac('sha256', `${body?.timestamp}\n${this.secret}`).digest('base64');
    const isSigned = body?.sign === sign && this.#isRecent(Number(body.timestamp) * 1000);
    if (this.secret !== null && !isSigned)
      return [
        200,
        {
          code: 19021,
          msg: 'sign match fail or timestamp is not within one hour from current time',
        },
      ];
    if (this.#lacksKeyword(text)) return [200, { code: 19024, msg: 'Key Words Not Found' }];

    const markup = matches(text, /<\/?\w.*?>|\[.*?\]\(.*?\)/g);
    return [200, { StatusCode: 0, code: 0, data: {}, msg: 'success' }, { text, markup }];
  }

  #dingTalk({ url: { searchParams: query }, body }: Received): Answer {
    const refuse = (errmsg: string, errcode = 310_000): Answer => [200, { errcode, errmsg }];
    if (query.get('access_token') !== TOKEN) return refuse('token is not exist', 300_001);

    const text = body?.msgtype === 'text' ? body.text?.content : undefined;
    if (typeof text !== 'string') return refuse('param error', 40_035);

    if (this.secret !== null) {
      const timestamp = query.get('timestamp');
      const sign = createHmac('sha256', this.secret).update(`${timestamp}\n${this.secret}`);
      if (!this.#isRecent(Number(timestamp))) return refuse('invalid timestamp');
      if (query.get('sign') !== sign.digest('base64')) return refuse('sign not match');
    }
    if (this.#lacksKeyword(text)) return refuse('keywords not in content');

    const markup = [...Object.keys(body?.at ?? {}), ...matches(text, /@\d{11}/g)];
    return [200, { errcode: 0, errmsg: 'ok' }, { text, markup }];
  }

  #weCom({ url, body }: Received): Answer {
    if (url.searchParams.get('key') !== TOKEN)
      return [200, { errcode: 93_000, errmsg: 'invalid webhook url' }];

    const { content: text, mentioned_list = [], mentioned_mobile_list = [] } = body?.text ?? {};
    if (body?.msgtype !== 'text') return [200, { errcode: 40_008, errmsg: 'invalid message type' }];
    if (typeof text !== 'string' || Buffer.byteLength(text) > 2048)
      return [200, { errcode: 40_058, errmsg: 'text.content exceed max length 2048' }];

    const markup = [...mentioned_list, ...mentioned_mobile_list, ...matches(text, /<[@a].*?>/g)];
    return [200, { errcode: 0, errmsg: 'ok' }, { text, markup }];
  }

  #isRecent(time: number): boolean {
    return Math.abs(Date.now() + this.clockOffsetMs - time) <= HOUR_MS;
  }

  #lacksKeyword(text: string): boolean {
    return this.keyword !== null && !text.includes(this.keyword);
  }
}
