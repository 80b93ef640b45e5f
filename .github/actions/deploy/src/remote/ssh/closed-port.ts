/** Returns true if a stream failed because nothing listens on the port, and not because the machine is unreachable. */
export function isPortClosed(error: unknown): boolean {
  if (typeof error !== 'object' || error === null) return false;
  const { reason, code } = error as { readonly reason?: unknown; readonly code?: unknown };
  // sshd gives reason 2 if nothing accepted the connection, and reason 1 if it refuses to forward.
  return reason === 2 || code === 'ECONNREFUSED' || /connection refused/i.test(String(error));
}
