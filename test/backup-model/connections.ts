import { DeployError } from '#deploy/base/error.ts';
import { classifySqlError, SqlFailure } from '#deploy/remote/starrocks/session/sql-failure.ts';
import type { Bucket } from './bucket.ts';
import { Refusal } from './starrocks/catalog.ts';
import type { Rows, StarRocks } from './starrocks/starrocks.ts';
import type { Wire } from './wire.ts';

const READING = /^(SHOW|SELECT|DESC|EXECUTE AS|SET enable_|ADMIN SHOW)/;

/** Returns the program's SQL session with the played StarRocks. */
export function sqlSession(starrocks: StarRocks, wire: Wire) {
  const query = async (statement: string): Promise<Rows> => {
    wire.pass(statement, READING.test(statement) ? 'reads' : 'changes');
    try {
      if (wire.refuses(statement))
        throw new Refusal(
          'Access denied; This sql is in blacklist (id: 0), please contact your admin',
        );
      return starrocks.answer(statement);
    } catch (error) {
      if (!(error instanceof Refusal)) throw error;
      throw new SqlFailure(classifySqlError(error.message), `StarRocks answers: ${error.message}`);
    }
  };
  const close = (): void => {
    starrocks.sessionUser = 'root';
  };
  close();
  return { query, ofLeader: query, once: query, close };
}

/** Returns the program's client of the bucket. @param onWrite is called after each write */
export function objectStore(bucket: Bucket, wire: Wire, onWrite: (key: string) => void) {
  const find = async (key: string): Promise<Buffer | null> => {
    wire.pass(`GET ${key}`, 'reads');
    return bucket.get(key)?.body ?? null;
  };
  return {
    isByPath: true,
    find,
    async read(key: string): Promise<Buffer> {
      const found = await find(key);
      if (found !== null) return found;
      throw new DeployError({
        code: 'E_STORAGE',
        message: `The bucket has no ${key}.`,
        hint: 'Look for it.',
      });
    },
    async write(key: string, body: string | Buffer): Promise<void> {
      wire.pass(`PUT ${key}`, 'changes');
      bucket.put(key, body);
      onWrite(key);
    },
    async delete(keys: readonly string[]): Promise<void> {
      if (keys.length > 0) wire.pass(`DELETE ${keys[0]}`, 'changes');
      for (const key of keys) bucket.delete(key);
    },
    async *objects(folder: string, begin = '') {
      wire.pass(`LIST ${folder}${begin}`, 'reads');
      yield bucket.keys(`${folder}${begin}`).map(key => {
        const { body, etag = '' } = bucket.get(key) ?? {};
        return { name: key.slice(folder.length), size: body?.length ?? 0, etag };
      });
    },
    async folders(begin: string): Promise<string[]> {
      wire.pass(`LIST ${begin}`, 'reads');
      return [
        ...new Set(
          bucket.keys(begin).flatMap(key => /^([^/]*)\//.exec(key.slice(begin.length))?.[1] ?? []),
        ),
      ];
    },
  };
}
