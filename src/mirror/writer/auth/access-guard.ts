import { errorText, SyncerError, toSyncerError } from '../../../base/errors/errors.ts';
import { isAdmin } from '../../../base/model/auth.ts';
import { type ByteString, utf8ToByteString } from '../../../base/model/bytes.ts';
import type { AuthState } from '../../../base/model/changes.ts';
import { pause } from '../../../base/util/pause.ts';
import { required } from '../../../base/util/required.ts';
import { isOpened } from '../../../checkpoint/stage.ts';
import {
  describeWait,
  EXPOSURE,
  exposureText,
  settleCommand,
} from '../../../status/access-status.ts';
import { ANONYMOUS } from '../../../etcd/client/auth-token.ts';
import { hasAuth } from '../../../etcd/client/has-auth.ts';
import { readAuth } from '../../../etcd/client/read-auth.ts';
import { AuthScope } from '../../../ownership/auth-scope.ts';
import { renamedAuth } from '../../../ownership/renamed-auth.ts';
import type { GuardedCommits } from '../guarded-commits.ts';
import type { DestinationParts } from '../parts.ts';
import { AUTH_SUBJECT, nameText, userSubject } from './auth-subject.ts';
import type { AuthWriter } from './auth-writer.ts';
import { hasOtherTenants } from './other-tenants.ts';
import { readNamedAuth } from './scoped-changes.ts';
import { hasPassword, isWithdrawn, mayBeWithdrawn } from './withdrawn-login.ts';

/** How often waiting keys check for `auth settle`. */
const POLL_MS = 500;
/** How often they retry the change that they wait for. */
const RETRY_MS = 10_000;
/** How often a destination that required a login is asked again. */
const RECHECK_MS = 30_000;

const OPEN = 'the primary requires a login, and the standby does not';
const OR_SKIP = 'To leave it open, restart etcd-syncer with --auth=skip';
const OPEN_REMEDIES = {
  'no login': `restart etcd-syncer with a new user name in --dest-user, and a password in --dest-password-file. It then creates that user, and enables auth there. Afterwards, give the gateways and the kit their logins: see docs/3-operate/maintenance.md. ${OR_SKIP}`,
  dedicated: `give --dest-user the root role at the standby, and restart etcd-syncer, which then enables auth there. ${OR_SKIP}`,
  shared: `other tenants use the standby, so give them and --dest-user logins, and run \`etcdctl auth enable\` there. ${OR_SKIP}`,
  hidden: `restart etcd-syncer with a --source-user that has the root role, and a --dest-user, so that users are copied. Or enable auth at the standby yourself. ${OR_SKIP}`,
} as const;
/** No API shows another user's password, so only the operator can end this wait. */
const REPEAT_CHANGE = `make the same change at the standby, and then run ${settleCommand(EXPOSURE.password)}`;

export interface AccessOptions {
  /** For a source that may be unable to read its users: true if they are denied, so auth is enabled. */
  readonly hidesAuth?: (() => Promise<boolean>) | undefined;
  /** Called when keys begin to wait. It may throw the error instead. */
  readonly onWaiting?: ((error: SyncerError) => void) | undefined;
}

interface AccessGuardOptions extends AccessOptions {
  readonly commits: GuardedCommits;
  readonly signal: AbortSignal;
}

/** The source's users and roles around a change. Only their passwords and names matter here. */
interface AuthChange {
  /** Undefined if it is not known what the destination was given. */
  readonly before: AuthState | undefined;
  readonly after: AuthState;
}

/**
 * Keeps invariant 37: the destination is never more open than the source, and the pair changes access
 * only to its own keys. If a change cannot be followed, it is held as an exposure, and later keys wait
 * until that is resolved. Being held, an exposure survives a restart and a takeover.
 */
export class AccessGuard {
  readonly #destination: DestinationParts;
  readonly #auth: AuthWriter;
  readonly #options: AccessGuardOptions;
  /** What the destination has been given. Undefined before the start, and during a change. */
  #source: AuthState | undefined;
  /** False once no held change makes keys wait, which spares each batch a look at the directory. */
  #mayWait = true;
  #isWaiting = false;
  /** True if the last probe found the destination no more open than the source. */
  #wasSafe = false;
  #protectedAtMs = Number.NEGATIVE_INFINITY;

  constructor(parts: DestinationParts, auth: AuthWriter, options: AccessGuardOptions) {
    this.#destination = parts;
    this.#auth = auth;
    this.#options = options;
  }

  /** Says why no key may be written, if that is so. */
  get waitReason(): string | undefined {
    const reason = this.#mayWait ? describeWait(this.#auth.held) : undefined;
    this.#mayWait = reason !== undefined;
    return reason;
  }

  /** True while keys wait for the operator. */
  get isWaiting(): boolean {
    return this.#isWaiting;
  }

  /** @param source the users and roles at the destination's checkpoint */
  async start(source: AuthState): Promise<void> {
    await this.limitScope({ before: source, after: source });
    this.#source = source;
    await this.#retryExposures();
  }

  /** Runs the requests for a change to users and roles, and holds what they leave too open. */
  async change(change: AuthChange, send: () => Promise<void>): Promise<void> {
    const { before, after } = change;
    this.#source = undefined;
    await this.limitScope(change);
    await send();
    await this.#retry(async () => {
      if (after.enabled && !before?.enabled && !(await this.#isProtected()))
        this.#holdOpen(EXPOSURE.enable, after);
      if (before !== undefined) await this.#holdWithdrawn(before, after);
    });
    if (before?.enabled && !after.enabled) this.#resolveOpen();
    this.#source = after;
  }

  /** A first copy may lack the source's users, and still have keys that they protect. */
  async beginFirstCopy(source: AuthState): Promise<void> {
    await this.#retry(async () => {
      this.#wasSafe = !(await this.#options.hidesAuth?.()) || (await this.#isProtected());
      if (!this.#wasSafe) this.#holdOpen(EXPOSURE.enable, source);
    });
    this.#source = source;
  }

  /** Resolves when keys may be written. No other write may be in flight. */
  async untilSafe(): Promise<void> {
    const { commits, signal, onWaiting } = this.#options;
    try {
      while (this.waitReason !== undefined) {
        // Auth requests are not guarded, so this first proves that no other process has taken over.
        await commits.commit(required(commits.checkpoint, 'the checkpoint'), new Map());
        await this.#retryExposures();
        const reason = this.waitReason;
        if (reason === undefined) return;
        onWaiting?.(new SyncerError('AUTH_HELD', reason));
        this.#isWaiting = true;
        for (let ms = 0; ms < RETRY_MS && this.waitReason !== undefined; ms += POLL_MS)
          await pause(POLL_MS, signal);
      }
    } finally {
      this.#isWaiting = false;
    }
  }

  /**
   * Notices what no entry shows, such as auth that was disabled at the destination. Keys wait only if
   * the destination has become open while this process watched. It only reads, and never rejects.
   */
  async probe(): Promise<void> {
    const { commits, hidesAuth } = this.#options;
    const source = this.#source;
    if (source === undefined || isOpened(commits.checkpoint)) return;
    try {
      const requiresLogin = source.enabled || (await hidesAuth?.());
      const isFresh = performance.now() < this.#protectedAtMs + RECHECK_MS;
      const isOpen = requiresLogin === true && !isFresh && !(await this.#isProtected());
      if (this.#source !== source || isOpened(commits.checkpoint)) return;
      // A watch may not have polled yet that its source requires a login, so keys go on waiting.
      if (!requiresLogin) this.#auth.holds.resolve(EXPOSURE.open);
      else if (!isOpen) this.#resolveOpen();
      else if (this.#wasSafe) this.#holdOpen(EXPOSURE.enable, source);
      else if (!this.#isHeld(EXPOSURE.enable)) this.#holdOpen(EXPOSURE.open, source);
      this.#wasSafe = !isOpen;
    } catch (error) {
      const text = 'could not check whether the standby requires a login';
      this.#destination.logger.debug({ reason: errorText(error) }, text);
    }
  }

  /** Limits the pair's scope for good, as soon as the destination turns out to have other tenants. */
  async limitScope({ before, after }: AuthChange): Promise<void> {
    const { client, filter, logger } = this.#destination;
    const { commits } = this.#options;
    const source = {
      ...after,
      users: new Map([...(before?.users ?? []), ...after.users]),
      roles: new Map([...(before?.roles ?? []), ...after.roles]),
    };
    if (this.#auth.scope?.sharesUsers || source.users.size + source.roles.size === 0) return;
    if (!(await this.#retry(() => this.#hasOtherTenants(source)))) return;
    const scope = new AuthScope(filter, false, true);
    if (before !== undefined) {
      // Revoking what was copied could lock the tenants out, so that is left to the operator.
      const existing = await this.#retry(() => readAuth(client));
      for (const name of before.users.keys()) {
        const subject = userSubject(nameText(name));
        const isCopied = existing.users.has(name) && !this.#auth.isKept(subject);
        if (isCopied && scope.isShared(name, existing, before))
          this.#auth.holdReview(subject, 'copied');
      }
    }
    this.#auth.scope = scope;
    commits.setField('hasOtherTenants', true);
    logger.info("the standby has other tenants: only the access to this pair's keys is replicated");
  }

  async #hasOtherTenants(source: AuthState): Promise<boolean> {
    try {
      return await hasOtherTenants({ ...this.#destination, source, rules: this.#auth.rules });
    } catch (error) {
      // Without the root role, no user or role can be changed either.
      if (toSyncerError(error).code === 'DEST_PERMISSION') return false;
      throw error;
    }
  }

  /** The options or the destination may have been corrected since. */
  async #retryExposures(): Promise<void> {
    await this.#retry(async () => {
      if (this.#isHeld(EXPOSURE.enable) || this.#isHeld(EXPOSURE.open)) {
        if (this.#source?.enabled && !(await this.#isProtected()))
          await this.#auth.apply({ kind: 'enable' });
        if (await this.#isProtected()) this.#resolveOpen();
      }
      const { loginUser } = this.#destination.client;
      const text = loginUser && withdrawnLoginText(loginUser);
      if (this.#auth.held.some(({ what }) => what === text) && (await this.#hasSourcePassword()))
        this.#auth.holds.resolve(EXPOSURE.password, 'AUTH_HELD', text);
    });
  }

  async #holdWithdrawn(before: AuthState, after: AuthState): Promise<void> {
    const { loginUser, password = '' } = this.#destination.client;
    for (const [name, user] of before.users) {
      if (!mayBeWithdrawn(user, after.users.get(name))) continue;
      const text = nameText(name);
      if (text === loginUser && (await isWithdrawn(password, user, after.users.get(name))))
        this.#hold(EXPOSURE.password, withdrawnLoginText(text));
      else if (await this.#mayKeepPassword(name, after))
        this.#hold(EXPOSURE.password, withdrawnText(text, REPEAT_CHANGE));
    }
  }

  /**
   * True if replication has left a user unchanged that may have the source's former password at the
   * destination. Before a failback, a shared user that was not copied is another tenant's. After one,
   * it is probably the original of the source's user. Their hashes cannot disprove that, because a
   * password that was set at both clusters has two salts.
   */
  async #mayKeepPassword(name: ByteString, after: AuthState): Promise<boolean> {
    const { client, filter } = this.#destination;
    const { scope } = this.#auth;
    const reviews = this.#auth.reviewsOf(userSubject(nameText(name)));
    if (reviews.includes('copied')) return true;
    const followsFailback = this.#options.commits.checkpoint?.policy.followsFailback;
    if (!(scope && followsFailback && reviews.includes('shared'))) return false;
    const existing = await readNamedAuth(client, [name], undefined);
    const roles = existing.users.get(name)?.roles ?? [];
    const hasAccess = roles.some(role => scope.givesAccess(role, existing, existing));
    return hasAccess && scope.isShared(name, existing, renamedAuth(after, filter));
  }

  /** True if both clusters give etcd-syncer's login the root role with its present password. */
  async #hasSourcePassword(): Promise<boolean> {
    const { client } = this.#destination;
    const { loginUser = '', password = '' } = client;
    const user = this.#source?.users.get(utf8ToByteString(loginUser));
    if (user === undefined || !isAdmin(user) || !(await hasPassword(user, password))) return false;
    // Not the client itself, which may fall back on the former password.
    using trial = client.as(loginUser, password);
    try {
      await trial.isAuthEnabled();
      return true;
    } catch (error) {
      if (toSyncerError(error).code === 'DEST_UNAUTHORISED') return false;
      throw error;
    }
  }

  /** Asks without a login, which would cost the destination a bcrypt hash. */
  async #isProtected(): Promise<boolean> {
    const { client } = this.#destination;
    using anonymous = client.onNewConnection(await client.selectEndpoint(), ANONYMOUS);
    const isProtected = await hasAuth(anonymous);
    this.#protectedAtMs = isProtected ? performance.now() : Number.NEGATIVE_INFINITY;
    if (isProtected && this.#source?.enabled) this.#auth.holds.resolve(AUTH_SUBJECT);
    return isProtected;
  }

  #holdOpen(subject: string, source: AuthState): void {
    const hasLogin = this.#destination.client.loginUser !== undefined;
    const ownCause = hasLogin ? 'dedicated' : 'no login';
    const cause = !source.enabled ? 'hidden' : this.#auth.scope?.sharesUsers ? 'shared' : ownCause;
    // Held changes are identified by their text.
    const problem = subject === EXPOSURE.open ? `${OPEN}, so anybody can read its keys` : OPEN;
    const text = exposureText(problem, OPEN_REMEDIES[cause]);
    this.#hold(subject, text);
    for (const { what } of this.#auth.held.filter(item => item.subject === subject))
      if (what !== text) this.#auth.holds.resolve(subject, 'AUTH_HELD', what);
    // After `auth settle`, the destination counts as already open.
    this.#wasSafe = false;
  }

  #resolveOpen(): void {
    for (const subject of [EXPOSURE.enable, EXPOSURE.open]) this.#auth.holds.resolve(subject);
  }

  #hold(subject: string, what: string): void {
    this.#mayWait = true;
    this.#auth.holds.hold('AUTH_HELD', what, subject);
  }

  #isHeld(subject: string): boolean {
    return this.#auth.holds.isHeld(subject);
  }

  #retry<T>(attempt: () => Promise<T>): Promise<T> {
    return this.#options.commits.retry("check the standby's access control", attempt);
  }
}

function withdrawnLoginText(user: string): string {
  const remedy =
    'put the new password into --dest-password-file, set it at the standby with `etcd-syncer init --renew` or `etcdctl user passwd`, and restart etcd-syncer';
  return withdrawnText(user, remedy);
}

function withdrawnText(user: string, remedy: string): string {
  const problem = `the standby still accepts a password of ${user} that the primary has withdrawn`;
  return exposureText(problem, remedy);
}
