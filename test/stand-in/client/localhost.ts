/**
 * Returns the address for `localhost`. In the sandbox every host has its own loopback address, so `localhost` must be
 * the host of the script: $HOST_IP if STARROCKS_LOCALHOST is set, or STARROCKS_LOCALHOST itself if it is an address.
 */
export function resolveLocalhost(host: string): string {
  const mapped = process.env['STARROCKS_LOCALHOST'] ?? '';
  if (host !== 'localhost' || mapped === '') return host === 'localhost' ? '127.0.0.1' : host;
  return /^[\d.]+$/.test(mapped) && mapped.includes('.')
    ? mapped
    : (process.env['HOST_IP'] ?? '127.0.0.1');
}
