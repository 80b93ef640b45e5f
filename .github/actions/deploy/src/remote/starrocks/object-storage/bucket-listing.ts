import { type StorageAnswer, unescapeXml } from './storage-errors.ts';

type ListingParameters = Readonly<Record<string, string>>;

/** Returns the query of one page of ListObjectsV2. A space is %20 and not `+`, because the signature covers that form. */
export const listingQuery = (parameters: ListingParameters): string =>
  `?${new URLSearchParams({ 'list-type': '2', ...parameters })}`.replaceAll('+', '%20');

export interface Continuation {
  /** The further parameters that ask for the next page; absent on the last page. */
  readonly next?: ListingParameters;
}

/** Returns how the listing goes on. Null for a refusal, and for a cut page, whose objects would seem lost. */
export function continuationOf({ url, status, body }: StorageAnswer): Continuation | null {
  if (status >= 300 || !body.includes('</ListBucketResult>')) return null;
  if (!body.includes('<IsTruncated>true<')) return {};

  const lastValueOf = (element: string): string | undefined => {
    const value = [...body.matchAll(new RegExp(`<${element}>([^<]+)<`, 'g'))].at(-1)?.[1];
    return value && unescapeXml(value);
  };
  const token = lastValueOf('NextContinuationToken');
  if (token !== undefined) return { next: { 'continuation-token': token } };

  // A service without ListObjectsV2 answers with the first version, which continues after a name.
  const marker = lastValueOf('NextMarker') ?? lastValueOf('Key');
  return marker === undefined || marker === url.searchParams.get('marker')
    ? null
    : { next: { marker } };
}
