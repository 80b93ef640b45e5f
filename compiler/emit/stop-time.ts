/** Seconds that a BE or compute node gets from SIGTERM until Docker kills it. */
export const BE_STOP_SECONDS = 120;

/** Seconds of these that it needs to close its storage, after its last query has ended. */
const EXIT_SECONDS = 20;

/** `loop_count_wait_fragments_finish`: a BE waits for running queries in rounds of 10 s. */
export const BE_STOP_ROUNDS = (BE_STOP_SECONDS - EXIT_SECONDS) / 10;
