import { createHash } from 'node:crypto';
import { once } from 'node:events';
import { createServer } from 'node:http';
import type { AddressInfo } from 'node:net';
import { buffer } from 'node:stream/consumers';
import { setTimeout as sleep } from 'node:timers/promises';

/** As in a real snapshot: each tablet has a header, a list of columns and some data files. */
const FILES = ['0.dat', '1.dat', '2.dat', '3.dcgs_snapshot', '3.hdr'];
const PER_TABLE = 10_000;
const PAGE = 1000;
const FIRST_ID = 1_000_000;

const md5 = (text: string): string => createHash('md5').update(text).digest('hex');

function nameOf(at: number): string {
  const table = FIRST_ID + Math.floor(at / PER_TABLE);
  const tablet = FIRST_ID + Math.floor(at / FILES.length);
  const file = `02000000000${tablet}e74d23c27f449f34fcc21b98d59532_${FILES[at % FILES.length]}`;
  return `__ss_content/__db_1/__tbl_${table}/__part_${table}/__idx_${table}/__${tablet}/${file}.${md5(`${at}`)}`;
}

function infoOf(objects: number): string {
  const tables = Array.from({ length: objects / PER_TABLE }, (_, table) => {
    const count = PER_TABLE / FILES.length;
    const tablets = Object.fromEntries(
      Array.from({ length: count }, (_, at) => [FIRST_ID + table * count + at, []]),
    );
    return [
      `t${table}`,
      { id: FIRST_ID + table, partitions: { p: { version: 2, indexes: { t: { tablets } } } } },
    ];
  });
  return JSON.stringify({ id: 1, backup_objects: Object.fromEntries(tables) });
}

/** An S3 server that makes up one snapshot of any size, and keeps what is written to it. */
export interface ListingServer {
  readonly port: number;
  /** Each answer waits so long, as for a distant service. */
  delayMs: number;
  close(): void;
}

/** @param objects a multiple of 10,000 */
export async function startListingServer(objects: number): Promise<ListingServer> {
  const written = new Map<string, Buffer>();
  const own = [`__info_1.${md5('info')}`, `__meta.${md5('meta')}`];
  const keyAt = (at: number): string => own[at] ?? nameOf(at - own.length);
  const total = objects + own.length;

  const page = (query: URLSearchParams): string => {
    const [, folder = '', begin = ''] =
      /^(.*?\/__ss_\w+\/)(.*)$/.exec(query.get('prefix') ?? '') ?? [];
    let [at, high] = [Number(query.get('continuation-token')), total];
    while (at < high) {
      const middle = Math.floor((at + high) / 2);
      [at, high] = keyAt(middle) < begin ? [middle + 1, high] : [at, middle];
    }
    const keys = Array.from({ length: Math.min(PAGE, total - at) }, (_, step) => keyAt(at + step));
    const entries = keys
      .filter(key => key.startsWith(begin))
      .map(
        key =>
          `<Contents><Key>${folder}${key}</Key><ETag>&quot;${key.slice(-32)}&quot;</ETag><Size>1048576</Size></Contents>`,
      );
    const more = `<IsTruncated>true</IsTruncated><NextContinuationToken>${at + PAGE}</NextContinuationToken>`;
    return `<ListBucketResult>${entries.length === PAGE ? more : ''}${entries.join('')}</ListBucketResult>`;
  };

  const server = createServer(async (request, response) => {
    const { pathname, searchParams } = new URL(request.url ?? '', 'http://bucket');
    if (request.method === 'PUT') written.set(pathname, await buffer(request));
    if (listing.delayMs > 0) await sleep(listing.delayMs);
    if (request.method === 'PUT') response.end();
    else if (searchParams.has('prefix')) response.end(page(searchParams));
    else response.end(written.get(pathname) ?? infoOf(objects));
  }).listen(0, '127.0.0.1');
  await once(server, 'listening');
  const listing = {
    port: (server.address() as AddressInfo).port,
    delayMs: 0,
    close: () => void server.close(),
  };
  return listing;
}
