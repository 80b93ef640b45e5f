/** Reads what the screen of `review` says only under a condition. */

const unwrapped = (screen: string): string => screen.replace(/\s+/g, ' ');

/** A review may also describe a deploy after an earlier commit. Returns its codes for machines that run the base commit. */
export const codesAfterBase = (screen: string): string[] => [
  ...new Set(
    unwrapped(screen).match(/(?<=If the base commit is deployed: )E_[A-Z_]+/g) ??
      screen.match(/\bE_[A-Z_]+/g),
  ),
];

/** Returns `address service` of each FE whose restart the review announces for the case that it leads. */
export const possibleLeadersThatRestart = (screen: string): string[] =>
  [...unwrapped(screen).matchAll(/If the FE on (\S+) is the leader, it must restart/g)].map(
    ([, address]) => `${address} starrocks-fe`,
  );
