import { type ConfLines, confValueText } from '../schema/settings.ts';

/**
 * Whether the conf lines set a `run_mode` other than `shared_nothing`. Any other value may be a misspelt `shared_data`.
 */
export const asksForSharedData = (conf: ConfLines): boolean =>
  conf.some(line => line.name === 'run_mode' && !/^shared.?nothing$/i.test(confValueText(line.value)));
