/** Any FE answers this by itself: without a BE, and without a leader (seen). */
export const ANSWERED_BY_ANY = 'SELECT 1';

/** A BE or compute node runs this, which the FE chooses as for any query. It needs no table and no right (seen). */
export const ANSWERED_BY_BACKEND = 'SELECT COUNT(*) AS found FROM TABLE(generate_series(1, 2))';

/** In a session with `forward_to_leader`, only the leader answers this. It names the folders of SHOW PROC. */
export const ANSWERED_BY_LEADER = "SHOW PROC '/'";
export const FORWARD_TO_LEADER = 'SET forward_to_leader = true';
