import { ROOT_USER } from '../world/place.ts';
import { type MachineRoute, type NodeQueryOptions, withNodeStreams } from './cluster-state.ts';
import { httpGet } from './http-get.ts';
import { SqlFailure } from './sql-failure.ts';

const ANSWER_BYTES = 64 * 1024;

/**
 * Applies settings to this FE alone, over HTTP, because the SQL statement always reaches all FEs. Does nothing for
 * users other than root (SetConfigAction.java), or on an FE without plain HTTP. The caller reads the values back.
 * @throws SqlFailure if the FE does not answer in time
 */
export async function applySettingsToOneFe(
  ask: MachineRoute,
  values: Readonly<Record<string, string>>,
  { http_port: port, ...options }: NodeQueryOptions & { readonly http_port: number },
): Promise<void> {
  if (options.user !== ROOT_USER) return;
  const path = `/api/_set_config?${new URLSearchParams(values)}`;
  const place = { host: ask.address, port, path, auth: `${ROOT_USER}:${options.password ?? ''}` };
  try {
    await withNodeStreams(ask, port, options, async connect => httpGet(await connect(), place, ANSWER_BYTES));
  } catch (error) {
    if (error instanceof SqlFailure && error.fault === 'timeout') throw error;
  }
}
