import type { Step } from '../world/step.ts';

/** Returns a warning for each step that makes a user or a role an administrator. */
export const newAdministratorWarnings = (steps: readonly Pick<Step, 'operations'>[]): string[] =>
  steps
    .flatMap(({ operations }) => operations)
    .flatMap(operation =>
      operation.kind === 'sql' && 'makes_administrator' in operation.statement
        ? `This makes an administrator: ${operation.statement.title.replace(' as an ADMINISTRATOR', '')}.`
        : [],
    );
