export interface SshCounters {
  /** SSH connections, including those to bastions. */
  connections: number;
  /** Commands and session requests that were answered, after authentication. */
  exchanges: number;
  /** Channels forwarded for SQL and health checks. */
  forwards: number;
  /** Session requests by operation. */
  readonly requestsByOperation: Record<string, number>;
}

export const newSshCounters = (): SshCounters => ({
  connections: 0,
  exchanges: 0,
  forwards: 0,
  requestsByOperation: {},
});
