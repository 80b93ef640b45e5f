import { withoutClusterInCommands } from '#compiler/base/command-text.ts';

/** The launcher passes this to the program. The count tells it when the code cache lacks much. */
declare const loadedModules: { count: number };

/**
 * Returns a function that runs a module at its first call, and always returns the module's exports. build.ts puts a call of
 * it before each use of an imported name, so a command pays only for the code that it needs.
 */
export function lateImport<Exports extends object>(run: () => Exports): () => Exports {
  let exports: Exports | undefined;
  return () => {
    if (exports === undefined) {
      loadedModules.count += 1;
      // A module builds some hints while it loads, and these serve every cluster.
      exports = withoutClusterInCommands(run);
    }
    return exports;
  };
}
