import { sqlName } from '../../../remote/starrocks/quoting.ts';
import type { DefinitionChange } from './send-changes.ts';
import type { TableName } from './table-settings.ts';

/** A view, a materialized view or an external table: it has no data in a backup. */
export interface ViewDefinition extends TableName {
  /** As SHOW PROC has it: `VIEW`, `MATERIALIZED_VIEW`, `MYSQL`. */
  readonly type: string;
  /**
   * The output of SHOW CREATE TABLE, the only form in which StarRocks shows the query. Names may lack their database.
   */
  readonly text: string;
}

const isExternal = ({ type }: ViewDefinition): boolean => !type.endsWith('VIEW');

export const viewName = (view: ViewDefinition): string =>
  `the ${isExternal(view) ? 'external table' : view.type.toLowerCase().replace('_', ' ')} ${view.database}.${view.table}`;

/** Whether StarRocks has hidden a password in the CREATE statement, by showing it as empty or as asterisks. */
export const hasHiddenPassword = (view: ViewDefinition): boolean =>
  isExternal(view) && /"password" = ""|" = "[^"\n]*\*{3}[^"\n]*"/.test(view.text);

/**
 * Returns the change that creates a view.
 * @param backends how many BEs can hold a replica: StarRocks refuses a materialized view that asks for more
 */
export function createViewChange(view: ViewDefinition, backends: number): DefinitionChange {
  const text = view.text
    .replace(/;\s*$/, '')
    .replace(/(?<=^"replication_num" = ")\d+/m, replicas => String(Math.min(Number(replicas), backends)));
  return { what: viewName(view), statements: [`USE ${sqlName(view.database)}`, text] };
}
