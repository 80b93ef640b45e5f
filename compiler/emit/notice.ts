/** Compiled files begin with this sentence. */
export const NOTICE = 'Compiled from cluster.yaml: change that file and run `npm run compile`.';
