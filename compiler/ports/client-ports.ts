/** Linux's default range for the ports of outgoing connections (net.ipv4.ip_local_port_range). */
const FIRST_EPHEMERAL_PORT = 32_768;
const LAST_EPHEMERAL_PORT = 60_999;

/** Whether an outgoing connection may be using the port when a node starts. */
export const isEphemeralPort = (port: number): boolean => port >= FIRST_EPHEMERAL_PORT && port <= LAST_EPHEMERAL_PORT;

export const EPHEMERAL_PORT_RANGE = `${FIRST_EPHEMERAL_PORT} to ${LAST_EPHEMERAL_PORT}`;
