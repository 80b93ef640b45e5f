import { bareStarRocksErrorText, isTransientFault, SqlFailure } from './sql-failure.ts';

/**
 * Whether StarRocks rejected this particular statement, so that the caller can go on with the next one. Any other
 * error, such as a lost connection, would make the next statement fail too.
 */
export const isSqlRefusal = (error: unknown): error is SqlFailure =>
  error instanceof SqlFailure && !isTransientFault(error.kind);

export const sqlRefusalReason = ({ message }: SqlFailure): string =>
  bareStarRocksErrorText(message).replace(/^Getting analyzing error.*?Detail message: /s, '');
