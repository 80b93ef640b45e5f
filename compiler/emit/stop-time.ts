/*
 * fe.conf and be.conf. Many hosts share a text, because StarRocks itself fills in the values from each host's env file.
 */

/** Seconds that a BE or compute node gets from SIGTERM until Docker kills it. */
export const BE_STOP_SECONDS = 120;

/** The part of that time that a BE needs to close its storage after its last query has ended. */
const EXIT_SECONDS = 20;

/** `loop_count_wait_fragments_finish`: a BE waits for running queries in rounds of 10 s. */
export const BE_STOP_ROUNDS = (BE_STOP_SECONDS - EXIT_SECONDS) / 10;
