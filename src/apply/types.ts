/** Behaviour that differs between etcd lines and patch levels. One value per possible reading. */
export interface Semantics {
  /** Members that did not propose a transaction drop the ranges at its top level before anything is checked. */
  readonly stripTopLevelRanges: boolean;
  /**
   * An alarm raised at run time replaces the whole applier, auth included; false also for a 3.4/3.5 member restarted
   * since.
   */
  readonly alarmDropsAuth: boolean;
  /** Contents of nested transactions are checked by auth. */
  readonly nestedTxnAuth: boolean;
  /** A put in a transaction is checked like one outside: prev_kv and the keys of its lease too. */
  readonly putInTxnAuth: boolean;
  readonly adminLeaseShortcut: boolean;
  /**
   * Permissions with the same key are merged in the order of their ends; decides about ranges that end before they
   * begin.
   */
  readonly permissionsSortedByEnd: boolean;
  readonly invalidPermissionRefused: boolean;
  readonly nospaceCountsNestedPuts: boolean;
  readonly storesNoneAlarm: boolean;
  readonly updateNodeKeepsLearner: boolean;
  /** Learners a cluster may have: one up to 3.5, --max-learners (default one) later. */
  readonly maxLearners: number;
  readonly authStatusNeedsAdmin: boolean;
  /**
   * Built with Go 1.19, whose sort.Sort scatters by other numbers: the order of more than twelve permissions of a
   * role.
   */
  readonly sortsAsGo119: boolean;
  /** The log holds plaintext passwords; each member salts its own hash (3.4). */
  readonly plaintextPasswords: boolean;
  /** A password that a member has to hash, and that is too long for bcrypt, is refused; else its first bytes count. */
  readonly longPasswordRefused: boolean;
  /** Bare v2 requests are decoded (up to 3.6). */
  readonly v2Requests: boolean;
}

/** A way in which a member may apply an entry. */
export interface Reading {
  /** The name of the reading in outcomes, logs and reports. */
  readonly name: string;
  readonly semantics: Semantics;
}

/** The facts about the source that are needed to apply an entry. */
export interface SourceProfile {
  /** First the reading to take; further ones are other possible readings. */
  readonly readings: readonly Reading[];
  /** Seconds; grants below it are raised to it (lessor.Grant, from the member's election timeout). */
  readonly minLeaseTtl: number;
}
