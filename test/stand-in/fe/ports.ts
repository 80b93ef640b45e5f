import { createServer } from 'node:net';
import { endsGracefully } from '../releases.ts';
import { listen } from '../wire/json-lines.ts';
import type { FeConfig } from './fe-config.ts';
import type { FrontendProcess } from './frontend-process.ts';
import { exitGracefully } from './graceful-exit.ts';
import { serveHttp } from './http-server.ts';
import { serveRpc } from './rpc-server.ts';
import { serveSql } from './sql-server.ts';

/** Opens the ports of an FE that is ready; calls `fail`, which ends the process, if one is taken. */
export async function openPorts(
  fe: FrontendProcess,
  fail: (message: string) => never,
): Promise<void> {
  const { config, log, addresses } = fe;
  await serveRpc(fe).catch(() =>
    fail(`thrift server started failed, port ${config.port('rpc_port')}`),
  );
  log(
    'INFO',
    `thrift server started with port ${config.port('rpc_port')}.`,
    'FrontendThriftServer.start():69',
  );
  await serveHttp(fe).catch(error => fail(`http server started failed: ${String(error)}`));
  const closeIdle = await serveSql(fe).catch(error =>
    fail(`mysql server started failed: ${String(error)}`),
  );
  if (endsGracefully(fe.release, 'other')) {
    process.removeAllListeners('SIGUSR1').on('SIGUSR1', () => void exitGracefully(fe, closeIdle));
  }
  for (const port of optionalPorts(config)) {
    for (const address of addresses) {
      await listen(
        createServer(socket => socket.destroy()),
        port,
        address,
      ).catch(error => fail(`server started failed: ${String(error)}`));
    }
  }
}

/** In shared-data mode, StarManager listens long before the FE is ready (StarMgrServer.initialize). */
export async function openMetaPort(
  config: FeConfig,
  addresses: readonly string[],
  fail: (message: string) => never,
): Promise<void> {
  const port = config.port('cloud_native_meta_port');
  for (const address of addresses) {
    const server = createServer(socket => void socket.on('error', () => {}).resume());
    // The words are those of gRPC; a real FE was not seen to fail here.
    await listen(server, port, address).catch(() =>
      fail(`java.io.IOException: Failed to bind to address 0.0.0.0/0.0.0.0:${port}`),
    );
  }
}

/** Ports that are closed by default. The stand-in speaks neither TLS nor Arrow Flight, but it occupies the ports. */
function optionalPorts(config: FeConfig): readonly number[] {
  const https = config.isOn('enable_https') ? [config.port('https_port')] : [];
  return config.port('arrow_flight_port') > 0
    ? [...https, config.port('arrow_flight_port')]
    : https;
}
