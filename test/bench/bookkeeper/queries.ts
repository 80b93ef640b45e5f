import { createServer, type Server } from 'node:net';

/** `PRPC`, the size of the rest, and the size of the metadata with which the rest begins. */
const HEADER_BYTES = 12;
const CORRELATION_FIELD = 4;
const NOT_IMPLEMENTED = 3;

/** A field of Protocol Buffers with fewer than 128 bytes. */
const nested = (id: number, bytes: readonly number[]): number[] => [
  (id << 3) | 2,
  bytes.length,
  ...bytes,
];

const REFUSAL = nested(1, [
  1 << 3,
  NOT_IMPLEMENTED,
  ...nested(2, [...Buffer.from('this BE only keeps books')]),
]);

/** Answers each call of bRPC with a status of failure. The FE would blacklist a BE that did not answer. */
export function queryRefuser(): Server {
  return createServer({ noDelay: true }, socket => {
    let received = Buffer.alloc(0);
    socket.on('error', () => undefined);
    socket.on('data', (chunk: Buffer) => {
      received = Buffer.concat([received, chunk]);
      while (
        received.length >= HEADER_BYTES &&
        received.length >= HEADER_BYTES + received.readUInt32BE(4)
      ) {
        socket.write(
          refusalOf(received.subarray(HEADER_BYTES, HEADER_BYTES + received.readUInt32BE(8))),
        );
        received = received.subarray(HEADER_BYTES + received.readUInt32BE(4));
      }
    });
  });
}

function refusalOf(request: Buffer): Buffer {
  // The call itself has error code 0, and no compression.
  const metadata = [...nested(2, [1 << 3, 0]), 3 << 3, 0, ...correlationField(request)];
  const reply = Buffer.from([...Buffer.alloc(HEADER_BYTES, 'PRPC'), ...metadata, ...REFUSAL]);
  reply.writeUInt32BE(reply.length - HEADER_BYTES, 4);
  reply.writeUInt32BE(metadata.length, 8);
  return reply;
}

function correlationField(metadata: Buffer): Buffer {
  let at = 0;
  const varint = (): number => {
    const byte = metadata.readUInt8(at++);
    return byte < 128 ? byte : byte - 128 + 128 * varint();
  };
  while (at < metadata.length) {
    const [start, tag, value] = [at, varint(), varint()];
    if (tag >> 3 === CORRELATION_FIELD) return metadata.subarray(start, at);
    if ((tag & 7) === 2) at += value;
  }
  return Buffer.alloc(0);
}
