/** Each service takes its own form of request at its webhook, and confirms a message in its own way. */
import { createHmac } from 'node:crypto';
import { type TeamMessage, teamMessageText } from './message-text.ts';

interface Signing {
  /** '' if the address has none. */
  readonly secret: string;
  /** Milliseconds since 1970. */
  readonly now: number;
}

interface WebhookRequest {
  readonly body: object;
  /** Parameters to add to the address. */
  readonly query?: Readonly<Record<string, string>>;
}

export interface WebhookService {
  /** The subject of a sentence. */
  readonly name: string;
  readonly request: (message: TeamMessage, signing: Signing) => WebhookRequest;
  /** Whether the body of an answer with status 2xx confirms the message. Three services refuse with status 200. */
  readonly confirms: (answer: string) => boolean;
}

const hmacBase64 = (key: string, text: string): string =>
  createHmac('sha256', key).update(text).digest('base64');

function fieldsOf(answer: string): Readonly<Record<string, unknown>> {
  try {
    return JSON.parse(answer) ?? {};
  } catch {
    return {};
  }
}

/** https://api.slack.com/reference/surfaces/formatting */
const SLACK: WebhookService = {
  name: 'Slack',
  request: message => ({
    body: {
      text: teamMessageText(message).replaceAll('&', '&amp;').replaceAll('>', '&gt;'),
      mrkdwn: false,
      unfurl_links: false,
      unfurl_media: false,
    },
  }),
  confirms: answer => answer.trim() === 'ok',
};

/** https://open.feishu.cn/document/client-docs/bot-v3/add-custom-bot */
const FEISHU: WebhookService = {
  name: 'Feishu',
  request(message, { secret, now }) {
    const timestamp = String(Math.floor(now / 1000));
    // Unlike DingTalk, Feishu takes this text as the key, and signs nothing with it.
    const signature = secret !== '' && {
      timestamp,
      sign: hmacBase64(`${timestamp}\n${secret}`, ''),
    };
    return {
      body: { ...signature, msg_type: 'text', content: { text: teamMessageText(message) } },
    };
  },
  confirms(answer) {
    const { code, StatusCode: olderCode } = fieldsOf(answer);
    return (code ?? olderCode) === 0;
  },
};

const textBody = (message: TeamMessage): object => ({
  msgtype: 'text',
  text: { content: teamMessageText(message) },
});

const hasNoErrorCode = (answer: string): boolean => fieldsOf(answer)['errcode'] === 0;

const DINGTALK: WebhookService = {
  name: 'DingTalk',
  request: (message, { secret, now }) => ({
    body: textBody(message),
    ...(secret !== '' && {
      query: { timestamp: String(now), sign: hmacBase64(secret, `${now}\n${secret}`) },
    }),
  }),
  confirms: hasNoErrorCode,
};

/** https://developer.work.weixin.qq.com/document/path/99110 */
const WECOM: WebhookService = {
  name: 'WeCom',
  request: message => ({ body: textBody(message) }),
  confirms: hasNoErrorCode,
};

const PLAIN_JSON: WebhookService = {
  name: 'The webhook',
  request: message => ({ body: { format: 1, text: teamMessageText(message), ...message } }),
  confirms: () => true,
};

/** The path tells the service, because hosts differ: Lark, GovSlack, a private installation, or a company's gateway. */
const SERVICES_BY_PATH: readonly (readonly [RegExp, WebhookService])[] = [
  [/\/services\/[TE][A-Z0-9]+\/B[A-Z0-9]+\/\w+\/?$/, SLACK],
  [/\/open-apis\/bot\/v2\/hook\//, FEISHU],
  [/\/robot\/send\/?$/, DINGTALK],
  [/\/cgi-bin\/webhook\/send\/?$/, WECOM],
];

export const serviceOfWebhook = ({ pathname }: URL): WebhookService =>
  SERVICES_BY_PATH.find(([path]) => path.test(pathname))?.[1] ?? PLAIN_JSON;
