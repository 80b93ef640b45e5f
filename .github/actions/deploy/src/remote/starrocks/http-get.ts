import { request } from 'node:http';
import type { Duplex } from 'node:stream';

interface HttpTarget {
  readonly host: string;
  readonly port: number;
  readonly path: string;
  /** `user:password` */
  readonly auth?: string;
}

/** Sends a GET over an open stream. Rejects if the answer breaks off or is longer than `limit` characters. */
export function httpGet(
  stream: Duplex,
  place: HttpTarget,
  limit: number,
): Promise<{ readonly status: number; readonly body: string }> {
  return new Promise((resolve, reject) => {
    const asked = request({ ...place, createConnection: () => stream }, response => {
      let body = '';
      response.setEncoding('utf8');
      response.on('data', chunk => {
        body += chunk;
        if (body.length > limit) stream.destroy();
      });
      response.on('end', () => resolve({ status: response.statusCode ?? 0, body }));
      response.on('error', reject);
    });
    asked.on('error', reject);
    asked.end();
  });
}
