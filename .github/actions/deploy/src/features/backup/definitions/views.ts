import { sqlName } from '../../../remote/starrocks/quoting.ts';
import type { SqlChange } from './send-changes.ts';
import type { TableName } from './table-settings.ts';

/** A view, a materialized view or an external table. A backup saves only its CREATE statement, and no data. */
export interface ViewDefinition extends TableName {
  /** The object's type in SHOW PROC, such as `VIEW`, `MATERIALIZED_VIEW` or `MYSQL`. */
  readonly type: string;
  /**
   * The output of SHOW CREATE TABLE, the only form in which StarRocks shows a view's query. Table names in this text
   * may lack their database prefix.
   */
  readonly text: string;
}

const isExternal = ({ type }: ViewDefinition): boolean => !type.endsWith('VIEW');

export const viewLabelForMessages = (view: ViewDefinition): string =>
  `the ${isExternal(view) ? 'external table' : view.type.toLowerCase().replace('_', ' ')} ${view.database}.${view.table}`;

/** Whether StarRocks has hidden a password in the CREATE statement, by showing it as empty or as asterisks. */
export const hasHiddenPassword = (view: ViewDefinition): boolean =>
  isExternal(view) && /"password" = ""|" = "[^"\n]*\*{3}[^"\n]*"/.test(view.text);

/**
 * Returns the change that creates a view.
 * @param backends how many BEs can hold a replica: StarRocks refuses a materialized view that asks for more
 */
export function createViewSqlChange(view: ViewDefinition, backends: number): SqlChange {
  const text = view.text
    .replace(/;\s*$/, '')
    .replace(/(?<=^"replication_num" = ")\d+/m, replicas => String(Math.min(Number(replicas), backends)));
  return { what: viewLabelForMessages(view), statements: [`USE ${sqlName(view.database)}`, text] };
}
