import type { SourceFinding } from '../diagnostics/finding.ts';
import { isAtLeast, seriesOf } from '../releases/order.ts';
import { IRREVERSIBLE_SETTINGS } from '../releases/release-table.ts';
import { confValueText } from '../schema/settings.ts';
import type { ClusterDraft } from './draft.ts';

/** Warns of settings with which BEs write data that older releases cannot read. */
export const checkIrreversibleSettings = ({ hosts, starrocks: { version } }: ClusterDraft): SourceFinding[] =>
  hosts
    .flatMap(({ be_conf }) => be_conf)
    .flatMap(({ name, key, value }): SourceFinding[] => {
      const found = IRREVERSIBLE_SETTINGS.find(one => one.name === name);
      if (found === undefined || confValueText(value) !== found.value || !isAtLeast(version?.value ?? '', found.since))
        return [];
      const message = `With \`${name}\`, BEs write data that releases before ${seriesOf(found.since)} cannot read: there is no way back, also after the line is gone.`;
      return [{ code: 'W_CONF_KEY', at: key, message, hint: 'Delete the line now if you may want to go back.' }];
    });
