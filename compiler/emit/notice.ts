/** Compiled files begin with this sentence. */
export const GENERATED_NOTICE = 'Compiled from cluster.yaml: change that file and run `npm run compile`.';
