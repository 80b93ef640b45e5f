import { type FeQueryOptions, type MachineRoute, sqlAccessToFe } from '../cluster-state.ts';
import type { SqlConnection } from './client.ts';
import { isPasswordError, logInToFe } from './login.ts';
import { connectToFirstReachable } from './retry.ts';

/** Chooses the FE for a new connection: the preferred one, then the one that answered last, then the others in turn. */
export class FeChoice {
  readonly #frontends: () => readonly MachineRoute[];
  /** The address of the FE to begin with, usually the leader's. */
  preferredAddress: string | null;
  #currentFe: MachineRoute | null = null;
  #hasLeftCurrentFe = false;

  /** @param frontends returns the FEs that may be asked now */
  constructor(frontends: () => readonly MachineRoute[], preferred: string | null = null) {
    this.#frontends = frontends;
    this.preferredAddress = preferred;
  }

  /** The FE of the last connection; null before the first. */
  get current(): MachineRoute | null {
    return this.#currentFe;
  }

  inOrder(): MachineRoute[] {
    const frontends = this.#frontends();
    const currentIndex = frontends.findIndex(fe => fe.address === this.#currentFe?.address);
    const startIndex = Math.max(0, this.#hasLeftCurrentFe ? currentIndex + 1 : currentIndex);
    const rotated = [...frontends.slice(startIndex), ...frontends.slice(0, startIndex)];

    const rank = ({ address }: MachineRoute): number => Number(address !== this.preferredAddress);
    return rotated.sort((a, b) => rank(a) - rank(b));
  }

  /** Connects to the first FE that accepts. @throws the error of the last FE, or the first that is about the password */
  async open<T>(connect: (fe: MachineRoute) => Promise<T>): Promise<T> {
    const attempt = async (fe: MachineRoute) => [fe, await connect(fe)] as const;
    const [fe, connection] = await connectToFirstReachable(
      this.inOrder(),
      attempt,
      isPasswordError,
    );

    this.#currentFe = fe;
    this.#hasLeftCurrentFe = false;
    return connection;
  }

  /** Logs in to the first FE that accepts the login and the session's variables. @throws as `open` does */
  logIn(options: FeQueryOptions): Promise<SqlConnection> {
    return this.open(async fe => (await logInToFe(sqlAccessToFe(fe, options))).sql);
  }

  /** Puts the current FE last, for the next connection. */
  leave(): void {
    this.#hasLeftCurrentFe = true;
  }
}
