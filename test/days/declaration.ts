import { join } from 'node:path';

/** What cluster.yaml says of one machine, in terms that anybody can check there. */
export interface DeclaredMachine {
  readonly address: string;
  readonly fe: (DeclaredNode & { readonly role: 'follower' | 'observer' }) | null;
  readonly be: DeclaredNode | null;
  readonly isInMaintenance: boolean;
}

export interface DeclaredNode {
  /** The port with which the node is registered. */
  readonly port: number;
  /** Its metadata or its storage. */
  readonly folders: readonly string[];
  /** Its container has the variable CHANGE_MARK. */
  readonly isChanged: boolean;
}

export interface Declaration {
  readonly release: string;
  readonly queryPort: number;
  readonly machines: readonly DeclaredMachine[];
}

/** A change of settings sets this variable, which needs a restart and shows in `docker inspect`. */
export const CHANGE_MARK = 'CHANGED_TODAY';

export const DEPLOY_DIR = '/opt/starrocks-ha';
export const USUAL_FOLDERS = {
  fe: join(DEPLOY_DIR, 'data/fe/meta'),
  be: join(DEPLOY_DIR, 'data/be/storage'),
} as const;
