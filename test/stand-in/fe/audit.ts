import { randomUUID } from 'node:crypto';
import { showsAlteredVolumes, showsNewPasswords, showsRepositoryKeys } from '../releases.ts';
import type { FrontendProcess } from './frontend-process.ts';

let statements = 0;

/** Writes a statement, as it was sent or with its password struck out, into the audit log of the FE that took it. */
export function audit(
  fe: FrontendProcess,
  sql: string,
  by: {
    readonly user: string;
    readonly client: string;
    readonly begun: number;
    readonly error: string | null;
  },
): void {
  statements += 1;
  const fields = {
    Timestamp: by.begun,
    Client: by.client,
    User: by.user,
    AuthorizedUser: `'${by.user}'@'%'`,
    ResourceGroup: '',
    Catalog: 'default_catalog',
    Db: '',
    State: by.error === null ? 'OK' : 'ERR',
    ErrorCode: by.error ?? '',
    Time: Date.now() - by.begun,
    ScanBytes: 0,
    ScanRows: 0,
    ReturnRows: 0,
    StmtId: statements,
    QueryId: randomUUID(),
    IsQuery: false,
    feIp: fe.me.host,
    Stmt: shown(sql, fe.release).replaceAll(/\s+/g, ' '),
    Digest: '',
    IsForwardToLeader: !fe.replication.isLeader,
  };
  fe.audit(
    Object.entries(fields)
      .flatMap(([key, value]) => `|${key}=${value}`)
      .join(''),
  );
}

/** Returns the statement as this release logs it. */
function shown(sql: string, release: string): string {
  const isPlain =
    (showsNewPasswords(release) && /^\s*SET\s+PASSWORD/i.test(sql)) ||
    (showsRepositoryKeys(release) && /^\s*CREATE\s+REPOSITORY/i.test(sql)) ||
    (showsAlteredVolumes(release) && /^\s*ALTER\s+STORAGE\s+VOLUME/i.test(sql));
  return isPlain ? sql : withoutSecrets(sql);
}

const withoutSecrets = (sql: string): string =>
  sql
    .replace(
      /((["'])aws\.s3\.(?:access|secret)_key\2)\s*=\s*(?:'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*")/gi,
      '$1 = ***',
    )
    .replace(/(\bPASSWORD\s*\(\s*)(?:'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*")/i, "$1'***'")
    .replace(
      /(\b(?:IDENTIFIED\s+BY|PASSWORD\s*=)\s*)(?:'(?:[^'\\]|\\.)*'|"(?:[^"\\]|\\.)*")/i,
      "$1'***'",
    );
