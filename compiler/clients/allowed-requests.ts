/**
 * The HTTP requests that the proxy forwards. It refuses all others.
 *
 * An FE hands its metadata and the cluster's token to every address that has an FE (`MetaBaseAction.isFromValidFe`),
 * and the proxy often runs on such an address. Many other paths, also below /api/, need no login at all. So a path
 * belongs here only if clients need it, and if its action checks the password: it must not override
 * `RestBaseAction.execute`. The only exception is /api/health, which load balancers ask.
 */

/** A database, table or catalog. It may be percent-encoded: FEs and BEs choose the action before they decode a name. */
const NAME = '[^/?#]+';

const TABLE = `/api/${NAME}/${NAME}`;

interface AllowedRequest {
  readonly methods: readonly ('GET' | 'POST' | 'PUT')[];
  /** A regular expression for the whole path. */
  readonly path: string;
}

const ALLOWED_REQUESTS = {
  health: { methods: ['GET'], path: '/api/health' },
  load: { methods: ['PUT'], path: `(${TABLE}/_stream_load|/api/transaction/load)` },
  transaction: {
    methods: ['POST', 'PUT'],
    path: '/api/transaction/(begin|prepare|commit|rollback)',
  },
  load_state: { methods: ['GET'], path: `/api/${NAME}/get_load_state` },
  cancel_load: { methods: ['POST'], path: `${TABLE}/_cancel` },
  // A BE answers this one, if it checks the password: see follow-loads.lua.
  rejected_rows: { methods: ['GET'], path: '/api/_load_error_log' },
  // The Flink connector asks for the nodes of a merge commit.
  load_nodes: { methods: ['GET'], path: `${TABLE}/_stream_load_meta` },
  // The connectors of Flink and Spark ask these before they read from the BEs.
  query_plan: { methods: ['GET', 'POST'], path: `${TABLE}/_query_plan` },
  table: { methods: ['GET'], path: `${TABLE}/(_schema|_count)` },
  table_v2: {
    methods: ['GET'],
    path: `/api/v2/catalogs/${NAME}/databases/${NAME}/tables/${NAME}/(schema|partition)`,
  },
  sql: { methods: ['POST'], path: `/api/v1/catalogs/${NAME}(/databases/${NAME})?/sql` },
} as const satisfies Record<string, AllowedRequest>;

/**
 * Matches paths that a server could split otherwise than HAProxy does: with `.` or `..` as a name, or with `#`, `;`, a
 * backslash, an encoded slash or an encoded control character.
 */
const AMBIGUOUS_PATHS = ['/([.]|%2e){1,2}/', String.raw`[#;\\]`, '%(2f|5c|[01])'];

const REFUSAL =
  'This proxy forwards only loads, reads of tables and SQL. For other requests, use the port of an FE.';

/**
 * Returns the lines of haproxy.cfg that refuse all other requests. They define an ACL for the path of each allowed
 * request, under the name that it has above.
 */
export function requestFilterLines(): string[] {
  const requests = Object.entries(ALLOWED_REQUESTS);
  return [
    // `url` is the text that the server gets. `path` would also match within an absolute URI.
    ...requests.map(([name, { path }]) => `acl ${name} url_reg '^${path}([?]|$)'`),
    ...AMBIGUOUS_PATHS.map(pattern => `acl ambiguous path_reg -i '${pattern}'`),
    ...requests.map(
      ([name, { methods }]) =>
        `http-request set-var(txn.allowed) bool(true) if { method ${methods.join(' ')} } ${name}`,
    ),
    `http-request deny content-type text/plain string "${REFUSAL}\\n" if ambiguous || !{ var(txn.allowed) -m found }`,
  ];
}
