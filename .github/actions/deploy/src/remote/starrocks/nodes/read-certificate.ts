import { once } from 'node:events';
import type { Duplex } from 'node:stream';
import { connect as connectTls } from 'node:tls';
import { type FeQueryOptions, type MachineRoute, withStreamsToNodePort } from '../cluster-state.ts';

/** Capabilities of MySQL's protocol. */
const CLIENT_PROTOCOL_41 = 0x200;
const CLIENT_SSL = 0x800;

const HEADER_BYTES = 4;
const PROTOCOL_VERSION = 10;

/**
 * Returns when the certificate that an FE shows its clients expires; null if the FE offers no TLS. Ends after the TLS
 * handshake, so it needs no login.
 */
export const readCertificateExpiry = (
  route: MachineRoute,
  options: FeQueryOptions,
): Promise<Date | null> =>
  withStreamsToNodePort(route, options.query_port, options, async connect => {
    const stream = await connect();
    if (!offersTls(await readPacket(stream))) return null;

    stream.write(tlsRequest());
    // The certificate is only read, and nothing is sent over this connection.
    const socket = connectTls({ socket: stream, rejectUnauthorized: false }).on(
      'error',
      () => undefined,
    );
    try {
      await once(socket, 'secureConnect');
      return new Date(socket.getPeerCertificate().valid_to);
    } finally {
      socket.destroy();
    }
  });

async function readPacket(stream: Duplex): Promise<Buffer> {
  let bytes = Buffer.alloc(0);
  for await (const chunk of stream.iterator({ destroyOnReturn: false })) {
    bytes = Buffer.concat([bytes, chunk]);
    if (bytes.length >= HEADER_BYTES && bytes.length >= HEADER_BYTES + bytes.readUIntLE(0, 3))
      return bytes.subarray(HEADER_BYTES);
  }
  throw new Error('the FE closed the connection before its greeting');
}

/** The greeting has the server's version, then 13 bytes of id and salt, then the capabilities. */
function offersTls(greeting: Buffer): boolean {
  if (greeting[0] !== PROTOCOL_VERSION)
    throw new Error('the FE answered with an error instead of its greeting');
  return (greeting.readUInt16LE(greeting.indexOf(0, 1) + 14) & CLIENT_SSL) !== 0;
}

/** The packet SSLRequest: capabilities, the largest packet, the character set utf8, and zeros. */
function tlsRequest(): Buffer {
  const packet = Buffer.alloc(HEADER_BYTES + 32);
  packet.writeUIntLE(32, 0, 3);
  packet.writeUInt8(1, 3);
  packet.writeUInt32LE(CLIENT_PROTOCOL_41 | CLIENT_SSL, 4);
  packet.writeUInt32LE(2 ** 24, 8);
  packet.writeUInt8(33, 12);
  return packet;
}
