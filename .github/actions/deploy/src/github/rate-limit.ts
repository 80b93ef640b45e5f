interface RefusedResponse {
  readonly status: number;
  /** Names in lower case. */
  readonly headers: Readonly<Record<string, string | string[] | undefined>>;
  /** GitHub's own words. */
  readonly said: string;
}

/** Seconds to wait if a secondary limit names no time. */
const DEFAULT_WAIT_SECONDS = 60;

/**
 * Returns the seconds until a request may be sent again; null if the refusal was no rate limit. GitHub uses 403 for
 * both: https://docs.github.com/en/rest/using-the-rest-api/rate-limits-for-the-rest-api
 * @param now milliseconds since 1970
 */
export function rateLimitWaitSeconds({ status, headers, said }: RefusedResponse, now: number): number | null {
  if (status !== 403 && status !== 429) return null;
  const after = integerHeader(headers['retry-after']);
  if (after !== null) return Math.max(1, after);
  if (headers['x-ratelimit-remaining'] === '0') {
    const reset = integerHeader(headers['x-ratelimit-reset']);
    // Add a second, because the limit ends with that second, not before it.
    return reset === null ? DEFAULT_WAIT_SECONDS : Math.max(1, Math.ceil(reset - now / 1000) + 1);
  }
  return status === 429 || /rate limit/i.test(said) ? DEFAULT_WAIT_SECONDS : null;
}

const integerHeader = (header: string | string[] | undefined): number | null =>
  typeof header === 'string' && /^\d+$/.test(header) ? Number(header) : null;
