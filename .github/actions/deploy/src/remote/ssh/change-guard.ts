import type { Duplex } from 'node:stream';

/** Runs right before a change is sent. @throws DeployError if the change must not be sent */
export type ChangeGuard = () => Promise<void>;

/** The guard travels with the stream, so that no code between the SSH connection and the SQL client can drop it. */
const guardsByStream = new WeakMap<Duplex, ChangeGuard>();

export function withChangeGuard(stream: Duplex, guard: ChangeGuard): Duplex {
  guardsByStream.set(stream, guard);
  return stream;
}

/** Call this before sending a change over the stream. @throws the error of the stream's guard */
export async function confirmChangeOver(stream: Duplex): Promise<void> {
  await guardsByStream.get(stream)?.();
}
