/** The program as it would be if it did not know the settings with which no FE can lead. */
import {
  LEADER_SETTINGS,
  type LeaderSetting,
} from '#deploy/planner/world/settings/leader-settings.ts';

(LEADER_SETTINGS as LeaderSetting[]).splice(0);
await import('#deploy/main.ts');
