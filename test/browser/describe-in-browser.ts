import { describeUnless } from '../left-out.ts';
import { hasBrowser } from './browser.ts';

const obstacle = hasBrowser() ? null : 'chromium is missing';

/** Declares a suite that needs a browser. */
export const describeInBrowser = (name: string, tests: () => void): void =>
  describeUnless(obstacle, name, tests);
