import { expect, it } from 'vitest';
import { shellQuote } from '#compiler/base/shell-words.ts';
import { minifyScript } from '#deploy/base/shell-text.ts';
import { OBSERVE_SCRIPT } from '#deploy/remote/machine/observation/observation.ts';
import { SESSION_SCRIPT } from '#deploy/remote/machine/session/session.ts';

it('minifyScript removes indentation, empty lines and comment-only lines', () => {
  expect(minifyScript("# a\n\nif x; then\n  # b\n  echo '#c' # d\nfi\n")).toBe(
    "if x;then\necho '#c' # d\nfi\n",
  );
  expect(minifyScript('f() { # A\n  g() { a && b; }\n}\n')).toBe('f(){\ng(){ a&&b;}\n}\n');
});

// A session gets the observe script on its standard input, so no command holds both.
it.each([
  ['session', SESSION_SCRIPT],
  ['observe', minifyScript(OBSERVE_SCRIPT)],
])(
  'the minified %s script stays under 32,500 bytes, to fit the command limit of small SSH servers',
  (_, script) => {
    expect(Buffer.byteLength(shellQuote(script))).toBeLessThan(32_500);
  },
);
