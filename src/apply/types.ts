/** The Go versions whose sort.Sort differs. 1.18 includes all older ones, and 1.20 all newer. */
export type GoVersion = '1.18' | '1.19' | '1.20';

/**
 * The differences in how etcd releases apply an entry, which etcd-syncer must follow when it
 * re-executes the source's log. Each field is called a "switch". semantics.ts has their values for
 * each release.
 */
export interface Semantics {
  /** Members other than the proposer drop a transaction's top-level ranges before any checks. */
  readonly stripTopLevelRanges: boolean;
  /**
   * Only the alarm that was raised last is enforced, and none once either type has been cleared.
   * False for a member that has restarted since.
   */
  readonly alarmReplacesApplier: boolean;
  /**
   * An alarm raised at run time turns auth checks off. False for a member that has restarted since.
   */
  readonly alarmDropsAuth: boolean;
  /** Auth checks extend into nested transactions. */
  readonly nestedTxnAuth: boolean;
  /**
   * A put inside a transaction gets the same auth checks as one outside, including prev_kv and the
   * keys of its lease.
   */
  readonly putInTxnAuth: boolean;
  /** The root role skips the check of a lease's keys, and so also that of the auth revision. */
  readonly adminLeaseShortcut: boolean;
  /**
   * Permissions with the same key are merged in order of their ends. This matters for ranges that
   * end before they begin.
   */
  readonly permissionsSortedByEnd: boolean;
  /** Granting a permission with an empty key or an empty range is rejected. */
  readonly invalidPermissionRefused: boolean;
  /** Under a NOSPACE alarm, a transaction is rejected even if its only puts are nested. */
  readonly nospaceCountsNestedPuts: boolean;
  /** Activating an alarm of type NONE stores it, instead of being ignored. */
  readonly storesNoneAlarm: boolean;
  /** Updating a learner's peer URLs leaves it a learner, instead of recording it as a voter. */
  readonly updateNodeKeepsLearner: boolean;
  /** Maximum number of learners: one up to 3.5, then --max-learners (default one). */
  readonly maxLearners: number;
  readonly authStatusNeedsAdmin: boolean;
  /** Decides the order of a role's permissions on one key, once the role has more than six. */
  readonly goVersion: GoVersion;
  /** The log holds plaintext passwords, and each member hashes them with its own salt (3.4). */
  readonly plaintextPasswords: boolean;
  /**
   * A password that the member has to hash is rejected if it is too long for bcrypt. Otherwise it
   * is truncated.
   */
  readonly longPasswordRefused: boolean;
  /**
   * Bare v2 requests are decoded, instead of crashing the member. From 3.7.4 on, a member accepts
   * those that 3.5 left in the log, and so it can also send them to a learner.
   */
  readonly v2Requests: boolean;
}

/**
 * One way in which a source member might apply an entry. It depends on the member's release and its
 * circumstances, such as whether it proposed the entry. An entry whose result differs between
 * readings is ambiguous.
 */
export interface Reading {
  /**
   * Identifies the reading in outcomes, logs and reports. It is also stored in the data directory,
   * so it must not change.
   */
  readonly name: string;
  readonly semantics: Semantics;
}

/** The facts about the source that are needed to apply an entry. */
export interface SourceProfile {
  /** The possible readings, with the default first. */
  readonly readings: readonly Reading[];
  /**
   * In seconds. Shorter TTLs are raised to it (lessor.Grant; derived from the member's election
   * timeout).
   */
  readonly minLeaseTtl: number;
  /** Set if a member is newer than any known version, so that it may act on unknown fields. */
  readonly isNewer?: true;
}
