const BLOCK_OF_PORT = {
  heartbeat_service_port: 'ports',
  edit_log_port: 'defaults.ports',
  http_port: 'defaults.ports',
  query_port: 'defaults.ports',
} as const;

/** Deleting the new port's line is not enough, because a node without one keeps the port that generated/ has. */
export function howToPutPortBack(name: keyof typeof BLOCK_OF_PORT, port: number | null): string {
  const line = port === null ? `it as \`${name}\`` : `\`${name}: ${port}\``;
  return `put the old port back by writing ${line} under \`${BLOCK_OF_PORT[name]}\``;
}
