import type { SqlConnection } from '#deploy/remote/starrocks/session/client.ts';
import { classifySqlError, SqlFailure } from '#deploy/remote/starrocks/session/sql-failure.ts';
import { alter } from '../../../stand-in/fe/alter.ts';
import { type ClusterState, foundedBy } from '../../../stand-in/fe/cluster-state.ts';
import type { Table } from '../../../stand-in/fe/rows.ts';
import { SqlError } from '../../../stand-in/fe/sql-error.ts';
import { parseStatement } from '../../../stand-in/fe/statement.ts';
import {
  clusterSnapshotRows,
  volumeNames,
  volumeRows,
} from '../../../stand-in/fe/storage-volumes.ts';

/** An FE that knows storage volumes. */
export class Volumes implements SqlConnection {
  #state: ClusterState = foundedBy('one', '10.0.0.1', 9010, 'shared_data');

  async query(text: string) {
    const statement = parseStatement(text, '4.1.8');
    if (statement.kind === 'showVolumes') return rowsOf(volumeNames(this.#state, '%'));
    if (statement.kind === 'describeVolume')
      return rowsOf(volumeRows(this.#state, statement.volume));
    if (statement.kind === 'clusterSnapshots') return rowsOf(clusterSnapshotRows(this.#state));
    try {
      this.#state = alter(this.#state, statement, [], { user: 'root', leader: '10.0.0.1' });
    } catch (error) {
      throw error instanceof SqlError
        ? new SqlFailure(classifySqlError(error.message), error.message)
        : error;
    }
    return [];
  }

  close(): void {}

  /** Everything that the volume has, also what is hidden. */
  get params(): Readonly<Record<string, string>> {
    return this.#state.storage_volumes[0]?.params ?? {};
  }

  async shown(): Promise<Readonly<Record<string, string>>> {
    return JSON.parse(
      (await this.query('DESC STORAGE VOLUME `default_volume`'))[0]?.['Params'] ?? '{}',
    );
  }
}

const rowsOf = ({ columns, rows }: Table) =>
  rows.map(row => Object.fromEntries(columns.map((column, at) => [column, row[at] ?? ''])));
