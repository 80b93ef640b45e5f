import { once } from 'node:events';
import { createServer, type IncomingMessage, type Server } from 'node:http';
import type { AddressInfo } from 'node:net';
import { text } from 'node:stream/consumers';

/** What a node answers to a request. `cut`: the connection ends. */
export type HttpAnswer =
  'cut' | { readonly status?: number; readonly location?: string; readonly body?: unknown };

export interface FakeHttp {
  readonly port: number;
  close(): void;
}

interface Place {
  readonly host: string;
  readonly port: number;
}

const ANYWHERE: Place = { host: '127.0.0.1', port: 0 };

/** The HTTP port of an FE, which answers a load without asking for its rows. */
export const fakeFeHttp = (
  answer: (request: IncomingMessage) => HttpAnswer,
  place = ANYWHERE,
): Promise<FakeHttp> => {
  const server = serving(async request => answer(request));
  server.on('checkContinue', (request, response) => server.emit('request', request, response));
  return listening(server, place);
};

/** The HTTP port of a BE, which reads the rows first. */
export const fakeBeHttp = (
  answer: (rows: string, request: IncomingMessage) => HttpAnswer,
  place = ANYWHERE,
): Promise<FakeHttp> =>
  listening(
    serving(async request => answer(await text(request), request)),
    place,
  );

const serving = (answer: (request: IncomingMessage) => Promise<HttpAnswer>): Server =>
  createServer({ maxHeaderSize: 32_768 }, async (request, response) => {
    const found = await answer(request).catch(() => 'cut' as const);
    if (found === 'cut') return void request.socket.destroy();
    const { location, status = location === undefined ? 200 : 307 } = found;
    const body = JSON.stringify(found.body) ?? '';
    response
      .writeHead(status, {
        'content-length': Buffer.byteLength(body),
        ...(location && { location }),
      })
      .end(body);
  });

async function listening(server: Server, place: Place): Promise<FakeHttp> {
  await once(server.listen(place), 'listening');
  return {
    port: (server.address() as AddressInfo).port,
    close: () => server.close().closeAllConnections(),
  };
}
