import { withoutClusterInCommands } from '#compiler/base/command-text.ts';

/**
 * Stands in for an imported module in the bundle, and runs that module when one of its names is first used. So a command
 * pays only for the code that it needs. build.ts puts this between all modules.
 */
export function lateImport(load: () => Readonly<Record<PropertyKey, unknown>>): object {
  // The object keeps each name that its prototype has found, so that only the first use is slow.
  const prototype = new Proxy(
    {},
    {
      get(_, name, importedNames): unknown {
        // A module builds some hints while it loads, and these serve every cluster.
        const value = withoutClusterInCommands(load)[name];
        Object.defineProperty(importedNames, name, { value });
        return value;
      },
    },
  );
  return Object.create(prototype);
}
