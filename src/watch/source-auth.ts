import { rm } from 'node:fs/promises';
import { toSyncerError } from '../base/errors/errors.ts';
import type { ByteString } from '../base/model/bytes.ts';
import type { AuthState, Change } from '../base/model/changes.ts';
import type { EtcdClient } from '../etcd/client/etcd-client.ts';
import { isEtcdError } from '../etcd/client/grpc-errors.ts';
import { readAuth } from '../etcd/client/read-auth.ts';
import { SnapshotFile } from '../storage/snapshot/snapshot-file.ts';
import { encodeAuth } from '../storage/state/meta-codec.ts';
import { authDifference } from '../ownership/auth-difference.ts';

/** Interval between AuthStatus calls, each of which costs the source a raft entry. */
const STATUS_INTERVAL_MS = 10_000;
/**
 * Interval between full reads on an etcd version without AuthStatus. Each costs a raft entry per
 * user and role.
 */
const FULL_READ_INTERVAL_MS = 60_000;
/**
 * Interval between password downloads on such a version, which gives no sign that a password has
 * changed.
 */
const PASSWORDS_INTERVAL_MS = 3_600_000;
/**
 * Password hashes are only in the database. Downloading it may take at most 1/DOWNLOAD_SHARE of the
 * time.
 */
const DOWNLOAD_SHARE = 50;
/** etcd's errors for a client without a login, and for a certificate that names no user. */
const NO_USER = ['user name is empty', 'user name not found'];

export interface SourceAuthOptions {
  readonly client: Pick<
    EtcdClient,
    'authStatus' | 'userNames' | 'userRoles' | 'roleNames' | 'rolePermissions'
  >;
  /** Returns the users and roles in the local state, with their password hashes. */
  readonly localAuth: () => AuthState;
  /**
   * Downloads the source's database, which has the password hashes, and returns the path of the
   * file.
   */
  readonly saveDatabase: () => Promise<{ readonly file: string }>;
  /**
   * Rejects when the source has a different history: a restored source lacks the users that were
   * added since its backup.
   */
  readonly verify: () => Promise<unknown>;
  /** Called when users and roles that were readable are denied. */
  readonly onHidden?: (() => void) | undefined;
}

/**
 * Reads the source's users, roles and permissions, if the source user is allowed to. A watch does
 * not show them, so they are polled. The client API never returns password hashes, so any change
 * also means downloading the source's database, which is rate-limited.
 */
export class SourceAuth {
  readonly #options: SourceAuthOptions;
  /**
   * Identifies the users and roles that were last read: the auth status or, without AuthStatus,
   * their encoding.
   */
  #lastSignature = '';
  #lastAuth: AuthState | undefined;
  /** Undefined until the source has answered. */
  #isReadable: boolean | undefined;
  #isEnabling = false;
  #hasAuthStatus = true;
  #downloadedMs = Number.NEGATIVE_INFINITY;
  #downloadTookMs = 0;

  constructor(options: SourceAuthOptions) {
    this.#options = options;
  }

  /** False when the source user lacks the root role, so that users and roles are not replicated. */
  get isReadable(): boolean {
    return this.#isReadable !== false;
  }

  /** True while `read` fetches the users of a source that has just enabled auth. */
  get isEnabling(): boolean {
    return this.#isEnabling;
  }

  /** Like `!isReadable`, but asks the source if it has not answered yet. */
  async isHidden(): Promise<boolean> {
    try {
      if (this.#isReadable === undefined) await this.#options.client.userNames();
      this.#isReadable ??= true;
    } catch (error) {
      this.#noteDenial(error);
    }
    return !this.#isReadable;
  }

  /** Time to wait before the next `read`. */
  get intervalMs(): number {
    return this.#hasAuthStatus ? STATUS_INTERVAL_MS : FULL_READ_INTERVAL_MS;
  }

  /**
   * Returns the source's users and roles even if they are unchanged, so that a state that has lost
   * them is repaired. Returns undefined if they cannot be read now.
   *
   * @param isUrgent download the database if needed, ignoring the rate limit
   */
  async read(isUrgent = false): Promise<AuthState | undefined> {
    const { client } = this.#options;
    try {
      const status = await client.authStatus();
      this.#hasAuthStatus = status !== undefined;
      if (status !== undefined && this.#lastSignature === JSON.stringify(status))
        return this.#lastAuth;
      this.#isEnabling = status?.enabled === true && !this.#options.localAuth().enabled;
      const withoutHashes = { ...(await readAuth(client)), ...status };
      this.#isReadable = true;
      const signature = status === undefined ? encodeAuth(withoutHashes) : JSON.stringify(status);
      if (
        signature === this.#lastSignature &&
        performance.now() < this.#downloadedMs + PASSWORDS_INTERVAL_MS
      ) {
        return this.#lastAuth;
      }
      const withoutDownload =
        withoutHashes.users.size === 0 ? withoutHashes : status && this.#localIfCurrent(status);
      const mayDownload = isUrgent || this.#isEnabling || this.#mayDownload;
      if (withoutDownload === undefined && !mayDownload) return undefined;
      const auth = withoutDownload ?? (await this.#download());
      await this.#options.verify();
      this.#lastAuth = auth;
      this.#lastSignature = signature;
      return this.#lastAuth;
    } catch (error) {
      this.#noteDenial(error);
      return undefined;
    } finally {
      this.#isEnabling = false;
    }
  }

  /** Rethrows anything but a missing role. An open watch keeps delivering after auth is enabled. */
  #noteDenial(error: unknown): void {
    const lacksRole = toSyncerError(error).code === 'SOURCE_PERMISSION';
    if (lacksRole || NO_USER.some(text => isEtcdError(error, text))) {
      const isNew = this.#isReadable === true;
      this.#isReadable = false;
      if (isNew) this.#options.onHidden?.();
    }
    if (!lacksRole) throw error;
  }

  /**
   * Returns the users and roles in the local state if they are current, as after a restart or an
   * initial download of the database.
   */
  #localIfCurrent({
    enabled,
    revision,
  }: Pick<AuthState, 'enabled' | 'revision'>): AuthState | undefined {
    const local = this.#options.localAuth();
    return local.revision === revision && local.enabled === enabled ? local : undefined;
  }

  get #mayDownload(): boolean {
    return performance.now() >= this.#downloadedMs + DOWNLOAD_SHARE * this.#downloadTookMs;
  }

  async #download(): Promise<AuthState> {
    const startedMs = performance.now();
    const { file } = await this.#options.saveDatabase();
    try {
      await using database = await SnapshotFile.open(file, 'known');
      return database.meta.auth;
    } finally {
      await rm(file, { force: true });
      this.#downloadedMs = performance.now();
      this.#downloadTookMs = this.#downloadedMs - startedMs;
    }
  }
}

/** Returns the changes that turn the users and roles of the state into those of the source. */
export function authChanges(current: AuthState, wanted: AuthState): readonly Change[] {
  return authDifference(current, wanted, current).map(mutation => ({
    kind: 'auth',
    auth: wanted,
    mutation,
  }));
}

/**
 * Returns the changes that give the destination the source's users and roles, whatever was done to
 * them there since it had `current`. Every user and role of the source is added again, which
 * removes any extra grants.
 */
export function authRewriteChanges(current: AuthState, wanted: AuthState): readonly Change[] {
  const without = <T>(from: ReadonlyMap<ByteString, T>, others: ReadonlyMap<ByteString, unknown>) =>
    new Map([...from].filter(([name]) => !others.has(name)));
  // Compare with only the users and roles that the source lacks, so that all of its own are added.
  const obsolete = {
    ...current,
    enabled: current.enabled && !wanted.enabled,
    users: without(current.users, wanted.users),
    roles: without(current.roles, wanted.roles),
  };
  return authChanges(obsolete, wanted);
}

/** Returns the union of two sets of users and roles. Auth is enabled if it is in either. */
export function mergeAuth(first: AuthState, second: AuthState): AuthState {
  return {
    ...second,
    enabled: first.enabled || second.enabled,
    users: new Map([...first.users, ...second.users]),
    roles: new Map([...first.roles, ...second.roles]),
  };
}
