/** A query that tests one FE alone: the FE answers it without a BE and without a leader (observed). */
export const FE_PROBE_SQL = 'SELECT 1';

/**
 * A query that the FE hands to a BE or compute node, like any real query. It needs no table or privilege (observed).
 */
export const BACKEND_PROBE_SQL = 'SELECT COUNT(*) AS found FROM TABLE(generate_series(1, 2))';

/** A cheap statement that tests the leader: in a session with `forward_to_leader`, only the leader answers it. */
export const LEADER_PROBE_SQL = "SHOW PROC '/'";
export const FORWARD_TO_LEADER = 'SET forward_to_leader = true';
