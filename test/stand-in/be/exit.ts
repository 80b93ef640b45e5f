import type { Server } from 'node:net';
import type { Log } from '../process/log.ts';
import { scaled, sleep } from '../process/pace.ts';
import type { BackendProcess } from './heartbeat-server.ts';

/** A real BE with few tablets needed 9 to 10 s from SIGTERM to its end. */
const EXIT_MS = scaled(9000);
/** It waits for a heartbeat at most 10 s for each of `loop_count_wait_fragments_finish`. */
const HEARTBEAT_LIMIT_MS = scaled(20_000, 1000);

const STEPS = [
  'wait exec engine tasks finish',
  'heartbeat server exit',
  'daemon threads exit',
  'exec engine destroy',
  'storage engine exit',
  'poco connection pool shutdown',
  'http server exit',
  'brpc server exit',
  'thrift server exit',
  'exec env destroy',
  'cache env destroy',
  'global env stop',
];

/** The way of a BE from SIGTERM to its end. */
export class Exit {
  #hasBegun = false;
  #told = (): void => undefined;

  get hasBegun(): boolean {
    return this.#hasBegun;
  }

  /** Returns whether the BE is shutting down, for an answer to a heartbeat. */
  tellLeader(): boolean {
    this.#told();
    return this.#hasBegun;
  }

  #answersHeartbeat(): Promise<boolean> {
    return Promise.race([
      new Promise<boolean>(resolve => (this.#told = () => resolve(true))),
      sleep(HEARTBEAT_LIMIT_MS).then(() => false),
    ]);
  }

  /** Closes the ports, at once or when the leader knows, and ends the process some seconds later. */
  async run(be: BackendProcess, servers: readonly Server[], log: Log): Promise<void> {
    if (this.#hasBegun) return;
    this.#hasBegun = true;
    const waitsForLeader = be.live.get('graceful_exit_wait_for_frontend_heartbeat') === 'true';
    // A real leader has noted the answer by the time that the ports close. Here, only its next heartbeat proves that.
    if (waitsForLeader && (await this.#answersHeartbeat())) await this.#answersHeartbeat();
    for (const server of servers) server.close();
    for (const [at, step] of STEPS.entries()) {
      // StarRocks logs this step as an error.
      const level = step === 'cache env destroy' ? 'ERROR' : 'INFO';
      log(level, `${be.type} exit step ${at + 1}: ${step} successfully`, 'starrocks_be.cpp:301');
      await sleep(EXIT_MS / STEPS.length);
    }
    log('INFO', `${be.type} exited successfully`, 'starrocks_be.cpp:375');
    process.exit(0);
  }
}
