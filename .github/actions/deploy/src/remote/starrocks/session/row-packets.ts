import type { Query } from 'mysql2';
import type { LogMasker } from '../../../base/safe-text/mask-logs.ts';
import type { SqlRow } from './rows.ts';

interface Packet {
  readonly offset: number;
  readonly end: number;
  isEOF(): boolean;
  readonly buffer: Buffer;
  readLengthCodedNumber(): number | null;
  skip(bytes: number): void;
}
type Next = ((this: unknown, packet: Packet, connection: unknown) => Next) | null;

/** Calls `listener` if a row has fewer values than columns. mysql2 would silently read the rest from the next packet. */
export function onShortRow(query: Query, listener: () => void): void {
  const reader = query as unknown as { row: NonNullable<Next> };
  const { row } = reader;
  reader.row = function checked(packet, connection) {
    const next = row.call(query, packet, connection);
    if (packet.offset > packet.end) listener();
    return next === row ? checked : next;
  };
}

/** The columns in which a node explains a failure, such as `ErrMsg`. They can quote a statement or a URL. */
const MESSAGE_COLUMN = /msg$|message$|error$|reason|^status$/i;

interface TextRows {
  readonly rows: SqlRow[];
  /** Whether a row had fewer values than columns. The others are NULL. */
  hasShortRow: boolean;
}

/**
 * Reads the rows in the place of mysql2, which expects a value for each column, and decodes each one through iconv.
 * All values stay text: types would round large ids and shift times into the runner's time zone.
 * @returns one answer for each result, complete when the query has ended
 */
export function collectTextRows(query: Query, maskMessage: LogMasker): readonly TextRows[] {
  const answers: TextRows[] = [];
  let answer: TextRows = { rows: [], hasShortRow: false };
  let names: readonly string[] = [];
  let messageColumns: readonly string[] = [];
  let nulls: SqlRow = {};

  query.on('fields', (fields: readonly { readonly name: string }[] = []) => {
    answer = { rows: [], hasShortRow: false };
    answers.push(answer);
    names = fields.map(({ name }) => name);
    messageColumns = names.filter(name => MESSAGE_COLUMN.test(name));
    nulls = Object.fromEntries(names.map(name => [name, 'NULL']));
  });

  const reader = query as unknown as { row: NonNullable<Next> };
  const { row: readEnd } = reader;
  const read: NonNullable<Next> = (packet, connection) => {
    if (packet.isEOF()) return readEnd.call(query, packet, connection);

    const { buffer, offset: start, end } = packet;
    // One decoding for a row is cheaper than one for each value.
    const text = buffer.toString('latin1', start, end);
    // The bytes from 0xfb on mark NULL and long values, and UTF-8 has none of them.
    const isAscii = !/[\x80-\xfa]/.test(text);

    const row = { ...nulls };
    for (const name of names) {
      const isPastEnd = packet.offset >= end;
      answer.hasShortRow ||= isPastEnd;
      const length = isPastEnd ? null : packet.readLengthCodedNumber();
      if (length === null) continue;

      const { offset } = packet;
      row[name] = isAscii
        ? text.slice(offset - start, offset - start + length)
        : buffer.toString('utf8', offset, offset + length);
      packet.skip(length);
    }
    answer.hasShortRow ||= packet.offset > end;

    for (const name of messageColumns) {
      const message = row[name] ?? '';
      // Most rows have one word there, such as OK.
      if (/\W/.test(message)) row[name] = maskMessage(message);
    }

    answer.rows.push(row);
    return read;
  };

  // V8 creates a function that is written straight into a property in its old generation, where it would keep all rows
  // of the answer until the next full collection.
  reader.row = read;
  return answers;
}
