import { passwordHash } from '../wire/mysql-packets.ts';
import { BadValue } from './fe-config.ts';
import type { FrontendProcess } from './frontend-process.ts';

/** Answers GET /api/_set_config, which changes this FE alone (SetConfigAction.java). Of its users, only root is an admin. */
export function setConfig(
  fe: FrontendProcess,
  url: URL,
  authorization = '',
): { readonly status: number; readonly type: 'application/json'; readonly body: string } {
  const login = Buffer.from(authorization.replace('Basic ', ''), 'base64').toString();
  const hash = fe.replication.state?.users['root']?.password_hash;
  if (!login.startsWith('root:') || passwordHash(login.slice('root:'.length)) !== hash)
    return { status: 401, type: 'application/json', body: '' };
  const answer: Record<'set' | 'err', Record<string, string>> = { set: {}, err: {} };
  for (const [name, value] of url.searchParams) {
    if (takes(fe, name, value)) answer.set[name] = value;
    else answer.err[name] = `[${value}]`;
  }
  return { status: 200, type: 'application/json', body: JSON.stringify(answer) };
}

function takes({ config }: FrontendProcess, name: string, value: string): boolean {
  try {
    return config.set(name, value);
  } catch (error) {
    if (error instanceof BadValue) return false;
    throw error;
  }
}
