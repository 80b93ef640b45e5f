import type { AnyAuthMethod } from 'ssh2';
import type { LoginKey } from './own-key.ts';

/** Offers keys to a machine one by one during a login. */
export class KeyOffer {
  readonly #username: string;
  readonly #left: LoginKey[];
  readonly #offered: LoginKey[] = [];
  #locked: LoginKey | null = null;

  constructor(username: string, keys: readonly LoginKey[]) {
    this.#username = username;
    this.#left = [...keys];
  }

  /** After a successful login, the last of them is the key that the machine accepted. */
  get offered(): readonly LoginKey[] {
    return this.#offered;
  }

  /** Keys that the machine has not seen. */
  get left(): readonly LoginKey[] {
    return this.#left;
  }

  /** The key whose passphrase is missing. It ends the login, because no server waits while a person types. */
  get locked(): LoginKey | null {
    return this.#locked;
  }

  /** Returns ssh2's authentication method for the next key; false ends the login. */
  next(): AnyAuthMethod | false {
    const key = this.#locked === null ? this.#left.shift() : undefined;
    if (key === undefined) return false;
    if (key.publicKey === null) {
      // Without its public half, a key cannot be offered.
      if (key.state === 'locked') this.#locked = key;
      return this.next();
    }
    this.#offered.push(key);
    return key.login(this.#username, () => {
      if (key.state === 'locked') this.#locked = key;
    });
  }
}
