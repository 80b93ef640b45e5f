import { setTimeout as sleep } from 'node:timers/promises';
import type { LoginKey } from './own-key.ts';

/** Hardened SSH servers end a login after three or four wrong keys, others after six (MaxAuthTries). */
const MAX_SAFE_KEYS = 3;

/** How long other logins wait for the first one to show which key is right. */
const FIRST_LOGIN_WAIT_MS = 3000;

/** The keys of the person at the terminal, and which of them machines have accepted. */
export class Keyring {
  /** In the order in which OpenSSH offers them. */
  readonly keys: readonly LoginKey[];
  /** Keys that were found but cannot be used, as phrases such as `a certificate in ssh-agent`. */
  readonly unusable: readonly string[];
  /** The key that was accepted last comes first. */
  #accepted: readonly LoginKey[] = [];
  #first: Promise<unknown> | null = null;

  constructor(keys: readonly LoginKey[], unusable: readonly string[] = []) {
    this.keys = keys;
    this.unusable = unusable;
  }

  /** Returns the keys for one login, beginning with those that another machine has accepted. */
  keysInOrder(): readonly LoginKey[] {
    return [...this.#accepted, ...this.keys.filter(key => !this.#accepted.includes(key))];
  }

  accept(key: LoginKey): void {
    this.#accepted = [key, ...this.#accepted.filter(one => one !== key)];
  }

  /**
   * Runs a login. With many keys, the first login runs alone, so that only one machine sees wrong keys: after a few of
   * them, a server refuses the client's address for a while.
   */
  async runLogin<T>(login: () => Promise<T>): Promise<T> {
    if (this.keys.length <= MAX_SAFE_KEYS || this.#accepted.length > 0) return login();
    if (this.#first !== null) {
      await Promise.race([this.#first, sleep(FIRST_LOGIN_WAIT_MS, undefined, { ref: false })]);
      return login();
    }
    const first = login();
    this.#first = first.catch(() => undefined);
    return first;
  }
}
