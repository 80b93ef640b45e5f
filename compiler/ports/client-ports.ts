/** Linux's default range for the ports of outgoing connections (net.ipv4.ip_local_port_range). */
const FIRST = 32_768;
const LAST = 60_999;

/** Whether an outgoing connection may be using the port when a node starts. */
export const isClientPort = (port: number): boolean => port >= FIRST && port <= LAST;

export const CLIENT_PORTS = `${FIRST} to ${LAST}`;
