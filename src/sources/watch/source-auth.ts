import { rm } from 'node:fs/promises';
import { toSyncerError } from '../../base/errors/errors.ts';
import type { ByteString } from '../../base/model/bytes.ts';
import type { AuthState, Change } from '../../base/model/changes.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { readAuth } from '../../etcd/client/read-auth.ts';
import { authDifference } from '../../mirror/writer/auth/auth-difference.ts';
import { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import { encodeAuth } from '../../storage/state/meta-codec.ts';

/** Pause between two AuthStatus calls, each of which costs the source a raft entry. */
const ASK_MS = 10_000;
/** Pause between two full reads from a release without AuthStatus: each costs an entry per user and role. */
const READ_MS = 60_000;
/** Pause between two fetches of the passwords from such a release, which does not show that one has changed. */
const PASSWORDS_MS = 3_600_000;
/** Passwords are in the database alone: fetching it may take at most 1/FETCH_SHARE of the time. */
const FETCH_SHARE = 50;

export interface SourceAuthOptions {
  readonly client: Pick<
    EtcdClient,
    'authStatus' | 'userNames' | 'userRoles' | 'roleNames' | 'rolePermissions'
  >;
  /** Users and roles that our state has, with their hashes. */
  readonly held: () => AuthState;
  /** Fetches the source's database, which has the hashes of passwords, and returns the file. */
  readonly saveDatabase: () => Promise<string>;
  /** Rejects when the source has another history: a restored source lacks the users that were added since its backup. */
  readonly verify: () => Promise<unknown>;
}

/** Users, roles and rights of the source, as far as our user may read them. */
export class SourceAuth {
  readonly #options: SourceAuthOptions;
  /** The auth status, or without one the encoded users and roles, at the last change that was read. */
  #seen = '';
  #last: AuthState | undefined;
  #isReadable = true;
  #tellsChanges = true;
  #fetchedMs = Number.NEGATIVE_INFINITY;
  #fetchTookMs = 0;

  constructor(options: SourceAuthOptions) {
    this.#options = options;
  }

  /** false = our user lacks the role root: users and roles are not replicated. */
  get isReadable(): boolean {
    return this.#isReadable;
  }

  /** How long to wait for the next `read`, in milliseconds. */
  get pauseMs(): number {
    return this.#tellsChanges ? ASK_MS : READ_MS;
  }

  /**
   * Returns the users and roles of the source, changed or not, so that a state which has lost them is mended. undefined =
   * they can't be had now. Errors: those of the client and `saveDatabase`.
   *
   * @param isUrgent true = fetch the database if needed, however recent the last fetch is
   */
  async read(isUrgent = false): Promise<AuthState | undefined> {
    const { client } = this.#options;
    try {
      const status = await client.authStatus();
      this.#tellsChanges = status !== undefined;
      if (status !== undefined && this.#seen === JSON.stringify(status)) return this.#last;
      const named = { ...(await readAuth(client)), ...status };
      this.#isReadable = true;
      const seen = status === undefined ? encodeAuth(named) : JSON.stringify(status);
      if (seen === this.#seen && performance.now() < this.#fetchedMs + PASSWORDS_MS) {
        return this.#last;
      }
      const known = named.users.size === 0 ? named : status && this.#heldAt(status);
      if (known === undefined && !(isUrgent || this.#mayFetch)) return undefined;
      const auth = known ?? (await this.#fetch());
      await this.#options.verify();
      this.#last = auth;
      this.#seen = seen;
      return this.#last;
    } catch (error) {
      if (toSyncerError(error).code !== 'SOURCE_PERMISSION') throw error;
      this.#isReadable = false;
      return undefined;
    }
  }

  /** Returns the state's users and roles if they are current, as after a restart or a first copy by the database. */
  #heldAt({ enabled, revision }: Pick<AuthState, 'enabled' | 'revision'>): AuthState | undefined {
    const held = this.#options.held();
    return held.revision === revision && held.enabled === enabled ? held : undefined;
  }

  get #mayFetch(): boolean {
    return performance.now() >= this.#fetchedMs + FETCH_SHARE * this.#fetchTookMs;
  }

  async #fetch(): Promise<AuthState> {
    const startedMs = performance.now();
    const file = await this.#options.saveDatabase();
    try {
      await using database = await SnapshotFile.open(file);
      return database.meta.auth;
    } finally {
      await rm(file, { force: true });
      this.#fetchedMs = performance.now();
      this.#fetchTookMs = this.#fetchedMs - startedMs;
    }
  }
}

/** Returns the changes that turn the users and roles of the state into those of the source. */
export function authChanges(held: AuthState, wanted: AuthState): readonly Change[] {
  return authDifference(held, wanted, held).map(mutation => ({
    kind: 'auth',
    auth: wanted,
    mutation,
  }));
}

/**
 * Returns the changes that give the destination the source's users and roles, whatever was done to them there since it
 * had `held`: each user and role of the source is added once more, which takes away anything extra that it has there.
 */
export function authAnew(held: AuthState, wanted: AuthState): readonly Change[] {
  const without = <T>(from: ReadonlyMap<ByteString, T>, others: ReadonlyMap<ByteString, unknown>) =>
    new Map([...from].filter(([name]) => !others.has(name)));
  const gone = {
    ...held,
    enabled: held.enabled && !wanted.enabled,
    users: without(held.users, wanted.users),
    roles: without(held.roles, wanted.roles),
  };
  return authChanges(gone, wanted);
}

/** Returns the users and roles that either has; auth is on if either has it on. */
export function together(some: AuthState, others: AuthState): AuthState {
  return {
    ...others,
    enabled: some.enabled || others.enabled,
    users: new Map([...some.users, ...others.users]),
    roles: new Map([...some.roles, ...others.roles]),
  };
}
