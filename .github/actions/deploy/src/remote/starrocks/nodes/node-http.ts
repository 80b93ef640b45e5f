import { once } from 'node:events';
import { type IncomingMessage, request } from 'node:http';
import type { Duplex } from 'node:stream';
import { text } from 'node:stream/consumers';
import { createLogMasker } from '../../../base/safe-text/mask-logs.ts';
import type { SqlAccount } from '../session/login.ts';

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
    const outgoing = request({ ...place, createConnection: () => stream }, response => {
      let body = '';
      response.setEncoding('utf8');
      response.on('data', chunk => {
        body += chunk;
        if (body.length > limit) stream.destroy();
      });
      response.on('end', () => resolve({ status: response.statusCode ?? 0, body }));
      response.on('error', reject);
    });

    outgoing.on('error', reject);
    outgoing.end();
  });
}

interface StreamLoad extends SqlAccount {
  readonly database: string;
  readonly table: string;
  /** Lines of CSV. */
  readonly csv: string;
  /** Aborts the load, whether its request is at the FE or at the BE. */
  readonly signal: AbortSignal;
}

/** An open stream to the HTTP port of a node. */
export interface HttpStream {
  readonly host: string;
  readonly port: number;
  readonly stream: Duplex;
}

/**
 * The Stream Load statuses that mean success. With `Publish Timeout` the rows are committed, and become visible later.
 */
const ACKNOWLEDGED_STATUSES: readonly unknown[] = ['Success', 'Publish Timeout'];

/**
 * Sends a Stream Load as a client does: to an FE, and then to the BE that the FE names. Closes both streams.
 * @param forward opens a stream to that BE
 * @throws unless StarRocks acknowledges the rows, in its own words if it has any
 */
export async function streamLoad(
  fe: HttpStream,
  forward: (host: string, port: number) => Promise<Duplex>,
  load: StreamLoad,
): Promise<void> {
  let answer = await put(fe, load);
  if (answer.location !== undefined) {
    const url = new URL(answer.location);
    const host = url.hostname.replace(/^\[|\]$/g, '');
    const port = Number(url.port || 80);
    answer = await put({ host, port, stream: await forward(host, port) }, load);
  }

  const { Status, Message = `The answer to the load has the HTTP status ${answer.status}` } =
    fieldsOf(answer.body);
  if (!ACKNOWLEDGED_STATUSES.includes(Status))
    throw new Error(createLogMasker(load.secrets ?? [])(String(Message)));
}

async function put(
  { host, port, stream }: HttpStream,
  { database, table, csv, user, password, signal }: StreamLoad,
) {
  const outgoing = request({
    host,
    port,
    method: 'PUT',
    path: `/api/${database}/${table}/_stream_load`,
    auth: `${user}:${password ?? ''}`,
    // An FE refuses a load without `expect`, and never asks for the rows.
    headers: { expect: '100-continue', 'content-length': Buffer.byteLength(csv) },
    createConnection: () => stream,
    signal,
  });
  // Send the rows when the server asks. Ignore errors here: an unhandled one after the answer would end the process.
  outgoing.on('continue', () => outgoing.end(csv)).on('error', () => undefined);

  try {
    const [response] = (await once(outgoing, 'response')) as [IncomingMessage];
    return {
      status: response.statusCode,
      location: response.headers.location,
      body: await text(response),
    };
  } finally {
    stream.destroy();
  }
}

function fieldsOf(body: string): { readonly Status?: unknown; readonly Message?: unknown } {
  try {
    return JSON.parse(body) ?? {};
  } catch {
    return {};
  }
}
