import { ROOT } from '../world/place.ts';
import { type Ask, type AskOptions, bounded } from './cluster-state.ts';
import { httpGet } from './http-get.ts';
import { SqlFailure } from './sql-failure.ts';

const ANSWER_BYTES = 64 * 1024;

/**
 * Applies settings to this FE alone, over HTTP, because the SQL statement always reaches all FEs. Does nothing for
 * users other than root (SetConfigAction.java), or on an FE without plain HTTP. The caller reads the values back.
 * @throws SqlFailure if the FE does not answer in time
 */
export async function setOnOneFe(
  ask: Ask,
  values: Readonly<Record<string, string>>,
  { http_port: port, ...options }: AskOptions & { readonly http_port: number },
): Promise<void> {
  if (options.user !== ROOT) return;
  const path = `/api/_set_config?${new URLSearchParams(values)}`;
  const place = { host: ask.address, port, path, auth: `${ROOT}:${options.password ?? ''}` };
  try {
    await bounded(ask, port, options, async connect => httpGet(await connect(), place, ANSWER_BYTES));
  } catch (error) {
    if (error instanceof SqlFailure && error.fault === 'timeout') throw error;
  }
}
