import { isDeadlineExceeded, isEtcdError } from './grpc-errors.ts';

/** The pause after a rejected login, since each attempt costs the server a bcrypt hash. */
export const LOGIN_RETRY_MS = 30_000;

export interface Login {
  readonly user: string | undefined;
  readonly password: string | undefined;
}

export const ANONYMOUS: Login = { user: undefined, password: undefined };

export interface TokenOptions extends Login {
  /** A token from the same endpoint. A fenced cluster accepts it, but cannot issue another. */
  readonly initialToken?: string | undefined;
  /** Tried if the server rejects `user` and `password`. */
  readonly otherLogin?: (() => Login) | undefined;
}

/** Sends Auth/Authenticate, and returns the token. */
type Authenticate = (user: string, password: string) => Promise<string>;

/** A client's token, which it requests on first use and renews when the server rejects it. */
export class AuthToken {
  readonly #options: TokenOptions;
  readonly #authenticate: Authenticate;
  #value: string | undefined;
  #renewing: Promise<string> | undefined;

  constructor(options: TokenOptions, authenticate: Authenticate) {
    this.#options = options;
    this.#authenticate = authenticate;
    this.#value = options.initialToken;
  }

  /** Undefined before the login, and empty while auth is disabled on the server. */
  get value(): string | undefined {
    return this.#value;
  }

  current(): Promise<string> {
    return this.#value === undefined ? this.#renew() : Promise.resolve(this.#value);
  }

  drop(): void {
    this.#value = undefined;
  }

  /**
   * Runs `call` with the current token. If the token is rejected, renews it and retries once, which
   * is safe because the rejected call had no effect.
   */
  async use<T>(call: (token: string) => Promise<T>): Promise<T> {
    const token = await this.current();
    try {
      return await call(token);
    } catch (error) {
      // A token contains the raft index at which it was issued, and the server waits until it has
      // applied that index. A server that was restored from a backup has a new log and may wait
      // forever. So request a new token after a timeout, and keep using the old one until it
      // arrives.
      if (isDeadlineExceeded(error) && this.#value === token) this.#renew().catch(() => undefined);
      if (!this.isRejectedBy(error, token)) throw error;
      // Another call may have renewed it in the meantime.
      if (this.#value === token) this.drop();
      return await call(await this.current());
    }
  }

  /** @param token the token that the failed call was sent with */
  isRejectedBy(error: unknown, token: string = this.#value ?? ''): boolean {
    if (this.#options.user === undefined) return false;
    return (
      isEtcdError(error, 'invalid auth token') ||
      isEtcdError(error, 'revision of auth store is old') ||
      isEtcdError(error, 'revision in header is old') ||
      // Auth has been enabled since the server reported it as disabled. Without a token, the server
      // takes the user name from the client certificate, if there is one.
      isEtcdError(error, 'user name is empty') ||
      (token === '' &&
        (isEtcdError(error, 'permission denied') || isEtcdError(error, 'user name not found')))
    );
  }

  /**
   * Concurrent callers share one Authenticate call, because each costs the server a bcrypt
   * comparison.
   */
  #renew(): Promise<string> {
    const { user, password } = this.#options;
    if (user === undefined) return Promise.resolve('');
    this.#renewing ??= this.#logIn(user, password)
      .catch((error: unknown) => {
        const isRejected = isEtcdError(error, 'authentication failed');
        const other = isRejected ? this.#options.otherLogin?.() : undefined;
        if (other?.user === undefined) throw error;
        return this.#logIn(other.user, other.password);
      })
      .then(token => {
        this.#value = token;
        return token;
      })
      .finally(() => {
        this.#renewing = undefined;
      });
    return this.#renewing;
  }

  /** Returns '' if auth is disabled on the server. */
  async #logIn(user: string, password = ''): Promise<string> {
    try {
      return await this.#authenticate(user, password);
    } catch (error) {
      if (isEtcdError(error, 'authentication is not enabled')) return '';
      throw error;
    }
  }
}
