/** Any FE answers this by itself: without a BE, and without a leader (seen). */
export const FE_PROBE_SQL = 'SELECT 1';

/** A BE or compute node runs this, which the FE chooses as for any query. It needs no table and no right (seen). */
export const BACKEND_PROBE_SQL = 'SELECT COUNT(*) AS found FROM TABLE(generate_series(1, 2))';

/** In a session with `forward_to_leader`, only the leader answers this. It names the folders of SHOW PROC. */
export const LEADER_PROBE_SQL = "SHOW PROC '/'";
export const FORWARD_TO_LEADER = 'SET forward_to_leader = true';
