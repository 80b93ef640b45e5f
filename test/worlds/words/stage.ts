import type { Site } from './site.ts';

interface Stage {
  site: Site;
  /** Called for each state that the operations of a run pass through. */
  onChange: (site: Site) => void;
}

let stage: Stage | undefined;

/** Returns the site at which the program now works. One command runs at a time. */
export function currentStage(): Stage {
  if (stage === undefined) throw new Error('no command runs');
  return stage;
}

/** Runs a command at a site, and returns its result with the site that it leaves. */
export async function atSite<T>(
  site: Site,
  command: () => Promise<T>,
  onChange: Stage['onChange'] = () => undefined,
): Promise<{ readonly result: T; readonly site: Site }> {
  const own = { site, onChange };
  stage = own;
  try {
    return { result: await command(), site: own.site };
  } finally {
    stage = undefined;
  }
}

export const siteTimeMs = (): number => stage?.site.nowMs ?? 0;
