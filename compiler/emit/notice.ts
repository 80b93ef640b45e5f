/** Stands at the top of compiled files. */
export const NOTICE = 'Compiled from cluster.yaml: change that file and run `npm run compile`.';
