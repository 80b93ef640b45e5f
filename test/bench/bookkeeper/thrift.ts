/**
 * Thrift's binary protocol without frames, by the numbers of fields. Thrift's libraries need StarRocks' own interface files,
 * which this repository does not hold.
 */
import { connect, createServer, type Server, type Socket } from 'node:net';

const TYPE = {
  stop: 0,
  bool: 2,
  byte: 3,
  double: 4,
  i16: 6,
  i32: 8,
  i64: 10,
  text: 11,
  struct: 12,
  map: 13,
  set: 14,
  list: 15,
};
const HEADER = { call: 0x80010001 | 0, reply: 0x80010002 | 0, exception: 0x80010003 | 0 };

/** A struct has its fields at their numbers, a list its items, and a map keys and values in turn. */
export type Value = number | string | readonly Value[];

/** Follows numbers of fields into nested structs. */
export const fieldAt = (value: Value | undefined, ...path: readonly number[]): Value | undefined =>
  path.reduce((inner, id) => (typeof inner === 'object' ? inner[id] : undefined), value);

/** Throws a RangeError at the end of its bytes. */
class Reader {
  readonly #bytes: Buffer;
  at = 0;

  constructor(bytes: Buffer) {
    this.#bytes = bytes;
  }

  value(type: number): Value {
    switch (type) {
      case TYPE.bool:
      case TYPE.byte:
        return this.#integer(1);
      case TYPE.i16:
        return this.#integer(2);
      case TYPE.i32:
        return this.#integer(4);
      case TYPE.i64:
        return this.#integer(4) * 2 ** 32 + (this.#integer(4) >>> 0);
      case TYPE.double:
        return this.#bytes.readDoubleBE(this.#take(8));
      case TYPE.text:
        return this.#bytes.toString('utf8', this.#take(this.#integer(4)), this.at);
      case TYPE.struct:
        return this.#struct();
      case TYPE.map:
        return this.#items([this.#integer(1), this.#integer(1)]);
      case TYPE.set:
      case TYPE.list:
        return this.#items([this.#integer(1)]);
      default:
        throw new Error(`Thrift has no type ${type}.`);
    }
  }

  #struct(): Value[] {
    const fields: Value[] = [];
    for (let type = this.#integer(1); type !== TYPE.stop; type = this.#integer(1))
      fields[this.#integer(2)] = this.value(type);
    return fields;
  }

  #items(types: readonly number[]): Value[] {
    const items: Value[] = [];
    for (let left = this.#integer(4); left > 0; left -= 1)
      for (const type of types) items.push(this.value(type));
    return items;
  }

  #integer(size: number): number {
    return this.#bytes.readIntBE(this.#take(size), size);
  }

  #take(size: number): number {
    this.at += size;
    if (this.at > this.#bytes.length) throw new RangeError('The message goes on.');
    return this.at - size;
  }
}

/** Writes the fields of a struct. */
export type Fields = (to: Writer) => unknown;

export class Writer {
  #bytes = Buffer.allocUnsafe(512);
  #at = 0;

  static message(
    kind: keyof typeof HEADER,
    method: string,
    sequence: number,
    fields: Fields,
  ): Buffer {
    const writer = new Writer()
      .#integer(HEADER[kind], 4)
      .#text(method)
      .#integer(sequence, 4)
      .#struct(fields);
    return writer.#bytes.subarray(0, writer.#at);
  }

  bool(id: number, value: boolean): this {
    return this.#field(TYPE.bool, id).#integer(Number(value), 1);
  }

  i32(id: number, value: number): this {
    return this.#field(TYPE.i32, id).#integer(value, 4);
  }

  i64(id: number, value: number): this {
    return this.#field(TYPE.i64, id).#long(value);
  }

  text(id: number, value: string): this {
    return this.#field(TYPE.text, id).#text(value);
  }

  struct(id: number, fields: Fields): this {
    return this.#field(TYPE.struct, id).#struct(fields);
  }

  listOfOne(id: number, item: string | Fields): this {
    const isText = typeof item === 'string';
    this.#field(TYPE.list, id)
      .#integer(isText ? TYPE.text : TYPE.struct, 1)
      .#integer(1, 4);
    return isText ? this.#text(item) : this.#struct(item);
  }

  /** A map whose values are structs. */
  map<T>(
    id: number,
    keys: 'i64' | 'text',
    entries: ReadonlyMap<number | string, T>,
    fieldsOf: (value: T) => Fields,
  ): this {
    this.#field(TYPE.map, id)
      .#integer(TYPE[keys], 1)
      .#integer(TYPE.struct, 1)
      .#integer(entries.size, 4);
    for (const [key, value] of entries)
      (typeof key === 'string' ? this.#text(key) : this.#long(key)).#struct(fieldsOf(value));
    return this;
  }

  #field(type: number, id: number): this {
    return this.#integer(type, 1).#integer(id, 2);
  }

  #struct(fields: Fields): this {
    fields(this);
    return this.#integer(TYPE.stop, 1);
  }

  #long(value: number): this {
    return this.#integer(Math.floor(value / 2 ** 32), 4).#integer(value | 0, 4);
  }

  #text(value: string): this {
    const size = Buffer.byteLength(value);
    this.#integer(size, 4).#reserve(size);
    this.#at += this.#bytes.write(value, this.#at);
    return this;
  }

  #integer(value: number, size: number): this {
    this.#reserve(size);
    for (let shift = 8 * (size - 1); shift >= 0; shift -= 8)
      this.#bytes[this.#at++] = value >> shift;
    return this;
  }

  #reserve(size: number): void {
    if (this.#at + size > this.#bytes.length)
      this.#bytes = Buffer.concat([this.#bytes], 2 * (this.#at + size));
  }
}

/** Each method gets its first argument, and returns its result. A client waits for each reply before its next call. */
export function thriftServer(
  methods: Readonly<Record<string, (argument: Value | undefined) => Fields>>,
): Server {
  return createServer({ noDelay: true }, socket => {
    let received = Buffer.alloc(0);
    socket.on('error', () => undefined);
    socket.on('data', (chunk: Buffer) => {
      received = Buffer.concat([received, chunk]);
      const call = readCall(received);
      if (call === null) return;
      received = Buffer.alloc(0);
      const [method, sequence] = [String(call[1]), Number(call[2])];
      const result = methods[method]?.(fieldAt(call, 3, 1));
      socket.write(
        result === undefined
          ? Writer.message('exception', method, sequence, to => to.text(1, `no method ${method}`))
          : Writer.message('reply', method, sequence, to => to.struct(0, result)),
      );
    });
  });
}

/** Returns header, method, sequence number and arguments; null if more bytes must come. */
function readCall(bytes: Buffer): Value[] | null {
  const reader = new Reader(bytes);
  try {
    return [TYPE.i32, TYPE.text, TYPE.i32, TYPE.struct].map(type => reader.value(type));
  } catch (error) {
    if (error instanceof RangeError) return null;
    throw error;
  }
}

/** Sends calls without waiting, and reads no result. */
export class ThriftClient {
  readonly host: string;
  readonly #port: number;
  #socket: Socket | null = null;

  constructor(host: string, port: number) {
    this.host = host;
    this.#port = port;
  }

  /** Calls the method once with each of these arguments. */
  send(method: string, each: readonly Fields[]): void {
    if (!this.#socket?.writable) {
      const socket = connect({ host: this.host, port: this.#port, noDelay: true });
      // The FE closes an idle connection after 5 s, and calls that crossed its close would be lost.
      this.#socket = socket
        .setTimeout(2000, () => socket.end())
        .on('error', console.error)
        .resume();
    }
    this.#socket.write(
      Buffer.concat(each.map(one => Writer.message('call', method, 0, to => to.struct(1, one)))),
    );
  }
}
