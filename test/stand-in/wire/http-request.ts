import { request } from 'node:http';
import { addressOf } from '../process/host-names.ts';
import type { Target } from './json-lines.ts';

export interface HttpAnswer {
  readonly status: number;
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  readonly body: string;
}

/** Rejects with the system's error code, or after `limitMs` in total. */
export const httpGet = (target: Target, path: string, limitMs: number): Promise<HttpAnswer> =>
  httpRequest(target, { method: 'GET', path, headers: {} }, limitMs);

/** Sends a request; rejects as `httpGet` does. */
export function httpRequest(
  target: Target,
  {
    body: sent = '',
    ...asking
  }: {
    readonly method: string;
    readonly path: string;
    readonly headers: Readonly<Record<string, string>>;
    readonly body?: string;
  },
  limitMs: number,
): Promise<HttpAnswer> {
  return new Promise((resolve, reject) => {
    const at = {
      host: addressOf(target.host),
      port: target.port,
      localAddress: addressOf(target.from),
    };
    const asked = request({ ...at, ...asking, agent: false }, response => {
      let body = '';
      response.setEncoding('utf8');
      response.on('data', (chunk: string) => {
        body += chunk;
      });
      response.on('error', reject);
      response.on('end', () => {
        clearTimeout(timer);
        resolve({ status: response.statusCode ?? 0, headers: response.headers, body });
      });
    });
    const timer = setTimeout(
      () => asked.destroy(Object.assign(new Error('timed out'), { code: 'ETIMEDOUT' })),
      limitMs,
    );
    asked.on('error', error => {
      clearTimeout(timer);
      reject(error);
    });
    asked.end(sent);
  });
}
