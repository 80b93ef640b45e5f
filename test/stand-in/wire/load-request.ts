import type { IncomingMessage } from 'node:http';

export interface BasicLogin {
  readonly user: string;
  readonly password: string;
}

export interface LoadRequest extends BasicLogin {
  readonly database: string;
  readonly table: string;
}

export function basicLogin({ headers }: IncomingMessage): BasicLogin {
  const [, encoded = ''] = /^Basic (.*)$/.exec(headers.authorization ?? '') ?? [];
  const [, user = '', password = ''] =
    /^([^:]*):(.*)$/s.exec(Buffer.from(encoded, 'base64').toString()) ?? [];
  return { user, password };
}

/** Returns null for a request that is no Stream Load. FEs and BEs take it at the same path. */
export function loadRequest(request: IncomingMessage): LoadRequest | null {
  const [, database, table] = /^\/api\/(\w+)\/(\w+)\/_stream_load$/.exec(request.url ?? '') ?? [];
  if (request.method !== 'PUT' || database === undefined || table === undefined) return null;
  return { ...basicLogin(request), database, table };
}
