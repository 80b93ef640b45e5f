import { type Lines, valueText } from '../schema/settings.ts';

/** Any other text than `shared_nothing` may be a misspelt `shared_data`. */
export const asksForSharedData = (conf: Lines): boolean =>
  conf.some(line => line.name === 'run_mode' && !/^shared.?nothing$/i.test(valueText(line.value)));
