import { randomBytes } from 'node:crypto';
import { ROOT } from '../../../base/model/auth.ts';
import { type ByteString, utf8ToByteString } from '../../../base/model/bytes.ts';
import type { AuthMutation, AuthState, User } from '../../../base/model/changes.ts';
import { required } from '../../../base/util/required.ts';
import { EXPOSURE } from '../../../status/access-status.ts';
import type { ClusterWriter } from '../../../etcd/client/cluster-writer.ts';
import type { EtcdClient } from '../../../etcd/client/etcd-client.ts';
import { etcdserverpb as pb } from '../../../etcd/wire/generated/rpc.js';
import type { AuthScope, Deletable } from '../../../ownership/auth-scope.ts';
import type { AuthRules } from '../../../ownership/ownership.ts';
import { authDifference } from '../../../ownership/auth-difference.ts';
import { AuthRequests, type AuthRequestsOptions } from './auth-requests.ts';
import {
  AUTH_SUBJECT,
  isUtf8Name,
  namesOf,
  nameText,
  roleSubject,
  subjectOf,
  userSubject,
} from './auth-subject.ts';
import type { HeldAuthRecord } from './held-auth.ts';
import { type AuthComparison, findReviews, type Reason, reasonOf, review } from './reviews.ts';
import { RolePermissions } from './role-permissions.ts';
import { scopedChanges } from './scoped-changes.ts';

/*
 * Replicates users and roles. The source's passwords never reach this code in clear text.
 *
 * A change that cannot be replicated is held, and AccessGuard decides whether keys wait for it. "Kept"
 * users are destination users that replication leaves unchanged.
 */

const RANDOM_PASSWORD_BYTES = 32;

type Comparison = Omit<AuthComparison, 'servesOtherPairs'>;

interface AuthWriterOptions extends AuthRequestsOptions {
  readonly client: EtcdClient;
  /**
   * Users that are left unchanged at the destination, in addition to the one that etcd-syncer logs
   * in as.
   */
  readonly keepUsers: readonly string[];
  /** Returns the destination's users as the failback saved them at this revision, with their hashes. */
  readonly savedUsers?: (revision: number) => Promise<AuthState['users'] | undefined>;
}

/**
 * Applies changes to users and roles at the destination. Every change is idempotent.
 *
 * A user never exists with an empty or known password. It is added with a random password that is
 * discarded, and then given the source's hash, which etcd 3.5 and later store unchanged (see
 * UserChangePassword in etcd's auth store).
 */
export class AuthWriter {
  readonly #client: EtcdClient;
  readonly #requests: AuthRequests;
  readonly #logger: AuthWriterOptions['logger'];
  readonly #permissions: RolePermissions;
  /** Subjects of the users that are left unchanged. */
  readonly #kept: ReadonlySet<string>;
  readonly rules: AuthRules;
  /** Undefined until the checkpoint is acquired. */
  writer: ClusterWriter | undefined;
  /** Set with the writer. */
  scope: AuthScope | undefined;
  /** See `AuthComparison`. Set with the scope. */
  servesOtherPairs = async (): Promise<boolean> => false;
  readonly savedUsers: AuthWriterOptions['savedUsers'];

  constructor(options: AuthWriterOptions) {
    const { client, keepUsers } = options;
    this.#client = client;
    this.#logger = options.logger;
    this.savedUsers = options.savedUsers;
    this.#requests = new AuthRequests(() => required(this.writer, 'a permit'), options);
    this.#permissions = new RolePermissions(client, this.#requests);
    const kept = client.user === undefined ? keepUsers : [...keepUsers, client.user];
    this.#kept = new Set(kept.map(userSubject));
    this.rules = { ownUser: client.user, keptUsers: keepUsers };
  }

  /** The changes that could not be replicated and have not been resolved. */
  get held(): readonly HeldAuthRecord[] {
    return this.#requests.held;
  }

  get holds(): Pick<AuthRequests, 'hold' | 'isHeld' | 'resolve'> {
    return this.#requests;
  }

  /**
   * Applies one of the source's mutations, as far as it concerns the pair's scope.
   *
   * @param after the source's users and roles after the mutation
   * @param earlier the same before it
   */
  async replicate(
    mutation: AuthMutation,
    after: AuthState | undefined,
    earlier?: AuthState,
  ): Promise<void> {
    const { scope } = this;
    const subject = subjectOf(mutation);
    if (scope?.sharesUsers && subject === AUTH_SUBJECT) return await this.#holdSetting(mutation);
    const isInReview = this.reviewsOf(subject).length > 0;
    if (mutation.kind === 'user-delete' || mutation.kind === 'user-change-password')
      this.resolveReviews(subject, ['carried']);
    if (this.#isCarried(subject) && mutation.kind !== 'user-revoke-role') return;
    // Before a failback, `apply` has its own rules for kept users.
    const isScoped = scope !== undefined && (scope.sharesUsers || !this.#kept.has(subject));
    const options = { client: this.#client, target: this.target.bind(this), isInReview, earlier };
    const scoped = isScoped && after && (await scopedChanges(mutation, after, scope, options));
    const { changes = [mutation], wanted = after } = scoped || {};
    if (scoped) await this.#holdMutation(mutation, scope, scoped);
    for (const change of changes) {
      await this.apply(change, wanted);
      // The user now has the source's password, so no withdrawn one is left.
      if (change.kind === 'user-add' || change.kind === 'user-change-password')
        this.resolveReviews(subjectOf(change), ['extra', 'skipped']);
    }
  }

  /** Runs before the changes, which may revoke the roles that show a user's access. */
  async #holdMutation(mutation: AuthMutation, scope: AuthScope, scoped: Comparison): Promise<void> {
    const subject = subjectOf(mutation);
    if (this.#kept.has(subject)) {
      // The watch source adds every user again after a takeover, which withdraws nothing.
      if (mutation.kind === 'user-change-password') this.#skipIfKept(mutation.user.name);
      return;
    }
    const servesOtherPairs = await this.servesOtherPairs();
    const reason = findReviews(scope, { ...scoped, servesOtherPairs }).get(subject);
    if (reason !== undefined && !this.#isCarried(subject)) this.holdReview(subject, reason);
  }

  /** See `AuthScope.target`. A user whose review was carried over a failback can only lose roles. */
  target(existing: AuthState, source: AuthState, deletable: Deletable): AuthState {
    const target = this.scope?.target(existing, source, deletable) ?? source;
    const users = new Map(target.users);
    const carried = new Set(
      this.held.filter(item => reasonOf(item) === 'carried').map(({ subject }) => subject),
    );
    for (const [name, user] of source.users) {
      const subject = userSubject(nameText(name));
      if (this.#kept.has(subject) && !this.scope?.sharesUsers) users.set(name, user);
      if (!carried.has(subject)) continue;
      const before = existing.users.get(name);
      const roles = before?.roles.filter(role => users.get(name)?.roles.includes(role)) ?? [];
      if (before === undefined) users.delete(name);
      else users.set(name, { ...before, roles });
    }
    return { ...target, users };
  }

  /**
   * Holds what a comparison leaves different from the source; see `findReviews`.
   *
   * @param earlier the source's state that was replicated last, whose differences were held already
   */
  async holdReviews(comparison: Comparison, earlier: AuthState | undefined): Promise<void> {
    if (this.scope === undefined) return;
    const changes = earlier && authDifference(earlier, comparison.source, earlier);
    const changed = changes && new Set(changes.map(subjectOf));
    const servesOtherPairs = await this.servesOtherPairs();
    for (const [subject, reason] of findReviews(this.scope, { ...comparison, servesOtherPairs })) {
      const isCovered = this.#kept.has(subject) || this.#isCarried(subject);
      if (!isCovered && (changed?.has(subject) ?? true)) this.holdReview(subject, reason);
    }
  }

  reviewsOf(subject: string): readonly Reason[] {
    return this.held.flatMap(item => (item.subject === subject && reasonOf(item)) || []);
  }

  resolveReviews(subject: string, reasons: readonly Reason[]): void {
    for (const reason of reasons)
      this.#requests.resolve(subject, 'AUTH_HELD', review(subject, reason).what);
  }

  isKept(subject: string): boolean {
    return this.#kept.has(subject);
  }

  #isCarried(subject: string): boolean {
    return this.reviewsOf(subject).includes('carried');
  }

  holdReview(subject: string, reason: Reason): void {
    const { code, what } = review(subject, reason);
    this.#requests.hold(code, what, subject);
  }

  /** Enabling or disabling auth would affect every tenant, so it is held unless it is in effect. */
  async #holdSetting({ kind }: AuthMutation): Promise<void> {
    const isKnown = this.#client.loginUser !== undefined;
    if (isKnown && (await this.#client.isAuthEnabled()) === (kind === 'enable'))
      this.#requests.resolve(AUTH_SUBJECT);
    else this.holdReview(AUTH_SUBJECT, 'shared');
  }

  /**
   * Applies one mutation, or holds it if it cannot be replicated.
   *
   * @param after the source's users and roles after the mutation. Omit it for a series of
   *   mutations, and call `check` at the end.
   */
  async apply(mutation: AuthMutation, after?: AuthState): Promise<void> {
    if (!namesOf(mutation).every(isUtf8Name)) {
      // Held changes with the same text count as one, so the text must name the subject.
      const subject = subjectOf(mutation);
      const what = `${mutation.kind} for ${subject}: the name is not valid UTF-8`;
      this.#requests.hold('AUTH_HELD', what, subject);
      return;
    }
    if (this.scope?.sharesUsers && subjectOf(mutation) === AUTH_SUBJECT) return;
    switch (mutation.kind) {
      case 'enable':
        await this.#enable();
        return;
      case 'disable':
        await this.#requests.send('AuthDisable', pb.AuthDisableRequest, {}, AUTH_SUBJECT);
        this.#requests.resolve(AUTH_SUBJECT);
        return;
      case 'user-add':
        await this.#addUser(mutation.user, after);
        return;
      case 'user-change-password':
        if (!this.#skipIfKept(mutation.user.name)) await this.#setPassword(mutation.user);
        return;
      case 'user-delete':
        await this.#deleteUser(mutation.name);
        return;
      case 'user-grant-role':
        await this.#grantRole(mutation.user, mutation.role, after);
        return;
      case 'user-revoke-role':
        if (!this.#skipIfKept(mutation.user)) await this.#revokeRole(mutation.user, mutation.role);
        return;
      case 'role-add':
        await this.#addRole(mutation.name);
        return;
      case 'role-delete':
        await this.#deleteRole(mutation.name);
        return;
      case 'role-grant-permission': {
        const { name, permission } = mutation;
        await this.#permissions.grant(name, permission, after?.roles.get(name));
        return;
      }
      case 'role-revoke-permission': {
        const { name, key, rangeEnd } = mutation;
        await this.#permissions.revoke(name, key, rangeEnd, after?.roles.get(name));
        return;
      }
    }
  }

  /**
   * Verifies and corrects the roles' permissions after mutations that were applied without `after`.
   */
  async check(wanted: AuthState): Promise<void> {
    await this.#permissions.check(wanted);
  }

  /**
   * Filters out password changes that cannot be replicated, because an operator may have set those
   * passwords manually.
   */
  async withoutUnknownPasswords(
    mutations: readonly AuthMutation[],
  ): Promise<readonly AuthMutation[]> {
    const setsHashes = await this.#client.supports('password-hash');
    return mutations.filter(
      mutation =>
        mutation.kind !== 'user-change-password' ||
        (setsHashes && mutation.user.password !== 'unknown'),
    );
  }

  /**
   * Reapplies changes that were held or may have been undone, and resolves the subject unless one is
   * refused again. Unknown passwords are left unchanged.
   *
   * @param mutations the changes still needed for the subject
   * @param wanted the source's users and roles
   */
  async reapply(
    subject: string,
    mutations: readonly AuthMutation[],
    wanted: AuthState,
  ): Promise<void> {
    const isKept = this.#kept.has(subject);
    // Earlier releases held the changes to a kept user.
    if (isKept) this.#requests.resolve(subject, 'AUTH_HELD');
    if (isKept && mutations.some(({ kind }) => kind !== 'user-delete')) return;
    const wasRefused = await this.#requests.wasRefusedDuring(async () => {
      for (const mutation of await this.withoutUnknownPasswords(mutations)) {
        await this.apply(mutation, wanted);
      }
      const role = [...wanted.roles.values()].find(({ name }) => roleSubject(name) === subject);
      if (role !== undefined) {
        await this.#permissions.check({ ...wanted, roles: new Map([[role.name, role]]) });
      }
    });
    if (!wasRefused) this.#requests.resolve(subject, 'AUTH_HELD');
  }

  /**
   * Enables auth only if etcd-syncer keeps root access: it must have a user and a password, and the
   * user must have the root role. A user that neither cluster has is created with it. The password
   * cannot be verified while auth is disabled, so it is set first.
   */
  async #enable(): Promise<void> {
    const user = this.#client.loginUser;
    if (user === undefined) {
      const what = 'auth enable: --dest-user and its password are needed to stay root';
      this.#requests.hold('AUTH_HELD', what, AUTH_SUBJECT);
      return;
    }
    const roles = await this.#client.userRoles(utf8ToByteString(user));
    if (roles === undefined) {
      await this.#addLoginUser(user);
      await this.#grantRole(utf8ToByteString(user), ROOT, undefined);
    } else if (!roles.includes(ROOT)) {
      const what = `auth enable: our user ${user} has no root role at the destination`;
      this.#requests.hold('AUTH_HELD', what, AUTH_SUBJECT);
      return;
    }
    if (!(await this.#client.isAuthEnabled())) await this.#client.setOwnPassword();
    const codec = pb.AuthEnableRequest;
    const outcome = await this.#requests.send('AuthEnable', codec, {}, AUTH_SUBJECT);
    if (outcome === 'refused') return;
    for (const subject of [AUTH_SUBJECT, EXPOSURE.enable, EXPOSURE.open])
      this.#requests.resolve(subject);
  }

  async #addUser(user: User, after: AuthState | undefined): Promise<void> {
    const name = nameText(user.name);
    if (name === this.#client.loginUser) await this.#addLoginUser(name);
    if (this.#skipIfKept(user.name)) return;
    if (user.noPassword === true) {
      const subject = userSubject(name);
      const alreadyDone = 'user name not found';
      // An existing user may have a password, which etcd does not reveal, so delete the user first.
      await this.#requests.send(
        'UserDelete',
        pb.AuthUserDeleteRequest,
        { name },
        subject,
        alreadyDone,
      );
      const request = { name, options: { no_password: true } };
      await this.#requests.send('UserAdd', pb.AuthUserAddRequest, request, subject);
      return;
    }
    const isNew = await this.#addWithPassword(name, randomPassword());
    await this.#setPassword(user);
    if (!isNew) await this.#revokeExtraRoles(user.name, after);
  }

  /** Adds etcd-syncer's login user with its configured password, if the destination lacks it. */
  async #addLoginUser(name: string): Promise<void> {
    const password = this.#client.password ?? randomPassword();
    await this.#addWithPassword(name, password);
  }

  /** Returns false if the user already exists. */
  async #addWithPassword(name: string, password: string): Promise<boolean> {
    const request = { name, password };
    const alreadyDone = 'user name already exists';
    const codec = pb.AuthUserAddRequest;
    const outcome = await this.#requests.send(
      'UserAdd',
      codec,
      request,
      userSubject(name),
      alreadyDone,
    );
    return outcome !== 'done-before';
  }

  /**
   * A user that existed at the destination before the source added it may have additional roles.
   */
  async #revokeExtraRoles(name: ByteString, after: AuthState | undefined): Promise<void> {
    const wanted = after?.users.get(name)?.roles;
    if (wanted === undefined) return;
    for (const role of (await this.#client.userRoles(name)) ?? []) {
      if (!wanted.includes(role)) await this.apply({ kind: 'user-revoke-role', user: name, role });
    }
  }

  async #setPassword(user: User): Promise<void> {
    const name = nameText(user.name);
    const subject = userSubject(name);
    if (user.noPassword === true) return;
    const { password: hash } = user;
    // 'unknown' means that etcd-syncer does not have the source's hash.
    const isReplicable =
      hash !== 'unknown' && (hash.length === 0 || (await this.#client.supports('password-hash')));
    // Record this durably before changing the password. Afterwards, nothing at the destination
    // shows that it is wrong.
    if (!isReplicable)
      this.#requests.hold('AUTH_PASSWORD_UNKNOWN', describePassword(name), subject);
    // A user without a hash cannot log in at the source, and a random password has the same effect
    // here. Never send an empty hash, which some servers treat as an empty password. The old
    // password must not stay valid either.
    const change =
      isReplicable && hash.length > 0
        ? { name, hashedPassword: Buffer.from(hash).toString('base64') }
        : { name, password: randomPassword() };
    const codec = pb.AuthUserChangePasswordRequest;
    const outcome = await this.#requests.send('UserChangePassword', codec, change, subject);
    if (outcome !== 'refused' && isReplicable)
      this.#requests.resolve(subject, 'AUTH_PASSWORD_UNKNOWN');
  }

  async #deleteUser(name: ByteString): Promise<void> {
    const text = nameText(name);
    const subject = userSubject(text);
    // The source no longer has this user, so nothing is left to hold.
    if (this.#kept.has(subject)) {
      this.#requests.resolve(subject);
      return;
    }
    const alreadyDone = 'user name not found';
    const codec = pb.AuthUserDeleteRequest;
    const outcome = await this.#requests.send(
      'UserDelete',
      codec,
      { name: text },
      subject,
      alreadyDone,
    );
    if (outcome !== 'refused') this.#requests.resolve(subject);
  }

  async #grantRole(
    user: ByteString,
    role: ByteString,
    after: AuthState | undefined,
  ): Promise<void> {
    const name = nameText(user);
    // The login user needs the root role before auth is enabled.
    const isRootForLoginUser = name === this.#client.loginUser && role === ROOT;
    if (!isRootForLoginUser && this.#skipIfKept(user)) return;
    const request = { user: name, role: nameText(role) };
    const codec = pb.AuthUserGrantRoleRequest;
    await this.#requests.send('UserGrantRole', codec, request, userSubject(name));
    // The source may have enabled auth before it created this user.
    const isHeld = this.held.some(({ subject }) => subject === AUTH_SUBJECT);
    if (isRootForLoginUser && isHeld && after?.enabled) await this.apply({ kind: 'enable' });
  }

  async #revokeRole(user: ByteString, role: ByteString): Promise<void> {
    const name = nameText(user);
    const request = { name, role: nameText(role) };
    const alreadyDone = 'role is not granted';
    const codec = pb.AuthUserRevokeRoleRequest;
    await this.#requests.send('UserRevokeRole', codec, request, userSubject(name), alreadyDone);
  }

  /**
   * Adds a role. An existing role is cleared, since it may grant permissions that the source's role
   * does not.
   */
  async #addRole(name: ByteString): Promise<void> {
    const request = { name: nameText(name) };
    const alreadyDone = 'role name already exists';
    const codec = pb.AuthRoleAddRequest;
    const outcome = await this.#requests.send(
      'RoleAdd',
      codec,
      request,
      roleSubject(name),
      alreadyDone,
    );
    if (outcome === 'done-before') await this.#permissions.clear(name);
  }

  async #deleteRole(name: ByteString): Promise<void> {
    const request = { role: nameText(name) };
    const subject = roleSubject(name);
    const alreadyDone = 'role name not found';
    const codec = pb.AuthRoleDeleteRequest;
    const outcome = await this.#requests.send('RoleDelete', codec, request, subject, alreadyDone);
    if (outcome !== 'refused') this.#requests.resolve(subject);
  }

  /** Returns true for a user that the options leave unchanged at the destination. */
  #skipIfKept(name: ByteString): boolean {
    const user = nameText(name);
    if (!this.#kept.has(userSubject(user))) return false;
    this.#logger.info({ user }, "the standby keeps its own user, so the primary's is skipped");
    return true;
  }
}

function describePassword(name: string): string {
  return `password of user ${name}`;
}

function randomPassword(): string {
  return randomBytes(RANDOM_PASSWORD_BYTES).toString('base64');
}
