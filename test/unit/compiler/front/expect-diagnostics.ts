import { expect } from 'vitest';

/**
 * Asserts the codes and places of diagnostics, and compares their messages and hints with the snapshot.
 * @param diagnostics as `diagnose` returns them
 * @param expected `line:column CODE` for each, with its other places behind ` @ `
 */
export function expectDiagnostics(
  diagnostics: readonly string[],
  expected: readonly string[],
): void {
  expect(diagnostics.map(codeAndPlaces), diagnostics.join('\n')).toEqual(expected);
  if (diagnostics.length > 0) expect(diagnostics.join('\n')).toMatchSnapshot();
}

const codeAndPlaces = (diagnostic: string): string =>
  diagnostic.replace(/^(\S+ \S+) .*?((?: @ \d+:\d+)*)$/s, '$1$2');
