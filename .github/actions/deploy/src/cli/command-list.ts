// `npm run docs` writes this file. It keeps the order of the list, so move a line to move a command.
import type { CommandDefinition } from './command.ts';
import { BACKUP_COMMAND } from './commands/backup.ts';
import { COMPILE_COMMAND } from './commands/compile.ts';
import { COMPLETION_COMMAND } from './commands/completion.ts';
import { DEPLOY_COMMAND, PLAN_COMMAND } from './commands/deploy.ts';
import { DESTROY_COMMAND } from './commands/destroy.ts';
import { DOCTOR_COMMAND } from './commands/doctor.ts';
import { EXEC_COMMAND } from './commands/exec.ts';
import { FORMAT_COMMAND } from './commands/format.ts';
import { HISTORY_COMMAND } from './commands/history.ts';
import { IMPORT_COMMAND } from './commands/import.ts';
import { INIT_COMMAND } from './commands/init.ts';
import { LOGS_COMMAND } from './commands/logs.ts';
import { LOOK_COMMAND } from './commands/look.ts';
import { MIGRATE_COMMAND } from './commands/migrate.ts';
import { PASSWORD_COMMAND } from './commands/password.ts';
import { PORTS_COMMAND } from './commands/ports.ts';
import {
  ADOPT_COMMAND,
  DROP_COMMAND,
  REBOOT_COMMAND,
  RECOVER_COMMAND,
  REGISTER_COMMAND,
  REJOIN_COMMAND,
  RESTART_COMMAND,
  START_COMMAND,
  STOP_COMMAND,
  UNLOCK_COMMAND,
} from './commands/repair.ts';
import { RESTORE_COMMAND } from './commands/restore.ts';
import { REVIEW_COMMAND } from './commands/review.ts';
import { SQL_COMMAND } from './commands/sql.ts';
import {
  DIAGNOSE_COMMAND,
  DRIFT_COMMAND,
  STATUS_COMMAND,
  VERIFY_COMMAND,
} from './commands/status.ts';
import { TRUST_COMMAND } from './commands/trust.ts';
import { RELEASE_FILES_COMMAND, UPDATE_COMMAND } from './commands/update.ts';

/** In the order of `--help`, of package.json and of the manual. */
export const COMMANDS: readonly CommandDefinition[] = [
  COMPILE_COMMAND,
  IMPORT_COMMAND,
  INIT_COMMAND,
  PORTS_COMMAND,
  REVIEW_COMMAND,
  FORMAT_COMMAND,
  UPDATE_COMMAND,
  MIGRATE_COMMAND,
  COMPLETION_COMMAND,
  RELEASE_FILES_COMMAND,
  PLAN_COMMAND,
  DEPLOY_COMMAND,
  DOCTOR_COMMAND,
  TRUST_COMMAND,
  RESTART_COMMAND,
  REGISTER_COMMAND,
  DROP_COMMAND,
  STOP_COMMAND,
  START_COMMAND,
  ADOPT_COMMAND,
  UNLOCK_COMMAND,
  REBOOT_COMMAND,
  PASSWORD_COMMAND,
  DESTROY_COMMAND,
  EXEC_COMMAND,
  STATUS_COMMAND,
  VERIFY_COMMAND,
  DRIFT_COMMAND,
  DIAGNOSE_COMMAND,
  LOGS_COMMAND,
  HISTORY_COMMAND,
  LOOK_COMMAND,
  SQL_COMMAND,
  BACKUP_COMMAND,
  RESTORE_COMMAND,
  REJOIN_COMMAND,
  RECOVER_COMMAND,
];
