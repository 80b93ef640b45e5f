import { type StorageAnswer, unescapeXml } from './storage-errors.ts';

/** Returns the query of one page of ListObjectsV2. A space is %20 and not `+`, because the signature covers that form. */
export const listingQuery = (asked: Readonly<Record<string, string>>, token?: string): string =>
  `?${new URLSearchParams({ 'list-type': '2', ...asked, ...(token && { 'continuation-token': token }) })}`.replaceAll(
    '+',
    '%20',
  );

/** Returns the token of the next page, if there is one. Null for a refusal, and for a cut page, whose objects would seem lost. */
export function continuationOf({ status, body }: StorageAnswer): { readonly token?: string } | null {
  if (status >= 300 || !body.includes('</ListBucketResult>')) return null;
  if (!body.includes('<IsTruncated>true<')) return {};

  const [, token] = /<NextContinuationToken>([^<]+)</.exec(body) ?? [];
  return token === undefined ? null : { token: unescapeXml(token) };
}
