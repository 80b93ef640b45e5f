/** Dependabot raises the pins of the actions that our workflows use. That is no edit, and an update must not undo it. */
import { isNewerProgramVersion } from './program-version.ts';

/** Matches `actions/checkout@COMMIT # v7.0.1` after `uses:`. The pin is all that follows the `@`. */
const PINNED_ACTION = /(?<=uses: )([\w./-]+)@(.+)/g;

/** Returns 4.0.0 for a pin that ends with `v4`. */
function versionOf(pin: string): string {
  const [major = 0, minor = 0, patch = 0] = /\bv(\d+(?:\.\d+)*)$/.exec(pin)?.[1]?.split('.') ?? [];
  return `${major}.${minor}.${patch}`;
}

const isHigher = (pin: string, reference: string): boolean =>
  isNewerProgramVersion(versionOf(pin), versionOf(reference));

function withPinsOf(
  text: string,
  source: string,
  replaces: (offered: string, pin: string) => boolean,
): string {
  const pins = new Map([...source.matchAll(PINNED_ACTION)].map(([, action, pin]) => [action, pin]));
  return text.replace(PINNED_ACTION, (whole, action: string, pin: string) => {
    const offered = pins.get(action);
    return offered !== undefined && replaces(offered, pin) ? `${action}@${offered}` : whole;
  });
}

/** Returns a released workflow with those pins of the user's that are higher. */
export const withRaisedPins = (released: string, copy: string): string =>
  withPinsOf(released, copy, isHigher);

/** Returns the user's workflow with the released pins in place of higher ones. A lowered pin stays, and is an edit. */
export const withoutRaisedPins = (copy: string, released: string): string =>
  withPinsOf(copy, released, (offered, pin) => isHigher(pin, offered));
