import { connect } from 'node:net';
import { setTimeout as sleep } from 'node:timers/promises';
import { type Connection, createConnection } from 'mysql2/promise';

export interface Place {
  readonly host: string;
  readonly port: number;
}

/** Whether a new client gets an answer there. It gives up early, so that the next try sees a change at once. */
export async function isServed(place: Place): Promise<boolean> {
  const connection = await createConnection({ ...place, user: 'root', connectTimeout: 500 }).catch(
    () => null,
  );
  if (connection === null) return false;
  return connection
    .query('SELECT 1')
    .then(
      () => true,
      () => false,
    )
    .finally(() => connection.destroy());
}

/**
 * Gives up after 5 s in which this process could have heard an answer. A deploy in the same process proves its plan without a
 * pause, on a busy machine for seconds, and mysql2's own limit would end before the answer is read.
 */
async function loggedIn({ host, port }: Place): Promise<Connection> {
  const stream = connect({ host, port, noDelay: true });
  let tenths = 0;
  const clock = setInterval(
    () => ++tenths === 50 && stream.destroy(new Error('no answer within 5 s')),
    100,
  );
  return createConnection({ stream, user: 'root', connectTimeout: 0 }).finally(() =>
    clearInterval(clock),
  );
}

interface Answers {
  readonly answered: number;
  /** What went wrong, in the words of the client. */
  readonly failures: readonly string[];
}

/**
 * Plays clients while `work` runs: each connects, asks a question and leaves, and the next one comes at once.
 * @param places where they connect; each client tries them in this order, as one with several addresses does
 */
export async function withClients(
  places: readonly Place[],
  work: () => Promise<unknown>,
): Promise<Answers> {
  let isOver = false;
  let answered = 0;
  const failures: string[] = [];
  const ask = async (): Promise<void> => {
    const reasons: string[] = [];
    for (const { host, port } of places) {
      const connection = await loggedIn({ host, port }).catch(error => {
        reasons.push(`${host}:${port} ${error}`);
      });
      if (connection === undefined) continue;
      try {
        await connection.query('SELECT 1');
        answered += 1;
        return;
      } catch (error) {
        return void failures.push(`${host}:${port} ${error}`);
      } finally {
        connection.destroy();
      }
    }
    failures.push(reasons.join(', '));
  };
  const client = async () => {
    while (!isOver) {
      await ask();
      await sleep(20);
    }
  };
  const clients = [client(), client(), client()];
  try {
    await work();
  } finally {
    isOver = true;
    await Promise.all(clients);
  }
  return { answered, failures };
}
