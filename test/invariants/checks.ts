import type { ProofDifference } from '../../src/archive/proof/compare.ts';
import type { ProblemKind } from '../../src/archive/check/report.ts';
import type { CheckName, FailbackCheck } from '../../src/base/errors/check-name.ts';
import type { ErrorCode } from '../../src/base/errors/error-codes.ts';
import type { Doubt } from '../../src/check/report.ts';
import type { DifferenceKind } from '../../src/check/types.ts';
import type { FenceProblem } from '../../src/cli/fence/assess-reach.ts';
import type { KitCheckName } from '../../src/cli/kit/assess-kit.ts';
import type { ComparedMember } from '../../src/clusters/compared-member.ts';
import type { Tally } from '../../src/clusters/majority/tally.ts';
import type { ConditionName } from '../../src/server/status/status.ts';

/*
 * Every check, with the tests in which it fails for the real cause: the fault itself, in the
 * simulation or on real servers. A status or finding that a test has made by hand does not count.
 * Each table takes its names from a type in src, so a new check without a row does not compile.
 * checks.test.ts requires that the tests exist.
 */

/** A test in a file below test/, or a script of the simulation, by its name for --regression. */
export type Proof = { readonly file: string; readonly title: string } | { readonly script: string };

type Rows<Name extends string> = Readonly<Record<Name, readonly [Proof, ...Proof[]]>>;

const test = (file: string, title: string): Proof => ({ file, title });
const script = (name: string): Proof => ({ script: name });

const FAULTS = 'preflight/faults.etcd.test.ts';
const CHECK = 'mirror/check/check.etcd.test.ts';
const MIRROR_PREFLIGHT = 'mirror/preflight/preflight.etcd.test.ts';

const MIRROR_HOST = test(FAULTS, "preflight finds the faults of a mirror's host");
const REPLICA_HOST = test(FAULTS, "preflight finds the faults of a replica's certificates");
const BUSY_PRIMARY = test(FAULTS, 'preflight finds the limits that a busy primary would exceed');
const LIMITED_WATCH = test(FAULTS, 'preflight finds what a proxy or a limited user hides');
const FIRST_RUN = test(MIRROR_PREFLIGHT, 'passes without changing anything');
const LOWER_LIMITS = test(MIRROR_PREFLIGHT, "compares the options with the destination's limits");
const USABLE_STANDBY = test(
  'replica/preflight.etcd.test.ts',
  'preflight reports whether a standby',
);
const BLACK_HOLE = test(
  'replication/silent-connections.etcd.test.ts',
  'preflight finds an MTU black hole',
);
const OUTDATED_KIT = test('init/kit.etcd.test.ts', 'a copy of the kit is enough to fail over');
const LOGINS = test(CHECK, 'needs root users when auth is enabled');
const PLANTED = test(
  'mirror/check/planted.etcd.test.ts',
  'finds and repairs 100 planted differences',
);

const START_ERRORS = script('preflight-error-codes/mirror');
const WRONG_ADDRESSES = script('preflight-of-wrong-addresses/mirror');
const RELEASES = script('preflight-of-releases/mirror');
const FAILING_REQUESTS = script('preflight-of-failing-requests/mirror');
const FULL_DISK = script('preflight-of-full-disk/mirror');
const REPLICA_FAULTS = script('preflight-of-replica/replica');
const OPERATIONS = script('preflight-in-operations/replica');
const REPLICA_KIT = script('kit-test-of-replica/replica');

const OLD_KIT = script('kit-out-of-date/mirror');
const NO_RESULT = script('check-unknown-result/mirror');
const FENCE_TEST = script('fence-test/mirror');

const CONDITIONS: Rows<ConditionName> = {
  source: [script('frozen-primary/mirror'), script('frozen-primary/replica')],
  destination: [
    script('frozen-idle-standby/mirror'),
    script('frozen-idle-standby/replica'),
    script('damaged-only-member/replica'),
  ],
  lag: [script('growing-backlog/mirror'), script('growing-backlog/replica')],
  keys: [
    script('differences-after-restart/mirror'),
    script('foreign-change-under-watch/watch'),
    script('standby-member-loses-write/mirror'),
    script('comparison-stopped/replica'),
    script('switchover-to-damaged-member/replica'),
    test(
      'replica/readiness/readiness.etcd.test.ts',
      'a standby with other data at the same revision',
    ),
  ],
  forwarding: [script('forwarding-blocked/replica')],
  filter: [test('replication/foreign-writes.etcd.test.ts', 'the verdict notices a change')],
  revisions: [script('kubernetes-revisions-low/mirror')],
  clients: [REPLICA_HOST],
  version: [script('unknown-release/mirror'), script('unknown-release/replica')],
  promotion: [script('endpoint-of-another-cluster/mirror')],
  history: [
    script('history-base-damaged/mirror'),
    test('history/space.etcd.test.ts', 'the history gives way to its limit'),
  ],
  archive: [test('server/archive-status.test.ts', 'the assessment of')],
  auth: [script('keys-wait-for-login/mirror'), script('users-unread/watch')],
  takeover: [script('instances-cut-apart/mirror-ha'), script('instances-cut-apart/replica-ha')],
  old_source: [script('old-primary-watched-by-each/mirror-ha')],
};

/** These findings only tell the operator what to set up, and claim nothing. */
type Advice = 'firewall' | 'certificate names';

/** The findings of `preflight` and of the kit's test. A failback uses two more names, to group these findings. */
const FINDINGS: Rows<Exclude<CheckName, Advice | FailbackCheck>> = {
  environment: [MIRROR_HOST],
  options: [test('cli/commands.etcd.test.ts', 'warns about an ignored option')],
  'secret files': [MIRROR_HOST],
  'promotion options': [
    test(
      'replication/skip-compaction.etcd.test.ts',
      'refuses the flag, and ignores the stored option',
    ),
  ],
  operators: [FIRST_RUN],
  'http port': [script('preflight-not-confirmed/mirror')],
  disk: [MIRROR_HOST],
  'disk space': [FULL_DISK],
  'snapshot space': [FULL_DISK],
  history: [BUSY_PRIMARY],
  'history files': [script('history-base-damaged/mirror')],
  'archive store': [
    test('archive/service.etcd.test.ts', 'refuses what an archive alone cannot do'),
  ],
  'local log': [script('preflight-of-damaged-log/mirror')],
  'data directory': [script('preflight-after-restore/mirror')],
  'our certificates': [MIRROR_HOST],
  'peer certificate': [MIRROR_HOST],
  'peer port': [MIRROR_HOST],
  MTU: [BLACK_HOLE],

  source: [START_ERRORS],
  'source endpoints': [WRONG_ADDRESSES],
  'source members': [RELEASES],
  'source clocks': [MIRROR_HOST],
  'source certificates': [MIRROR_HOST],
  'source upgrade': [RELEASES],
  'source peer MTU': [BLACK_HOLE],
  'source rights': [test(MIRROR_PREFLIGHT, 'reports the permissions of a source user')],
  'source managed by': [START_ERRORS],
  'source v2 API': [test('replication/v2-keys.etcd.test.ts', 'v2 keys are skipped')],
  'source space': [MIRROR_HOST],
  'source log': [BUSY_PRIMARY],
  'source reaches us': [WRONG_ADDRESSES],
  seat: [START_ERRORS],
  'without a seat': [FAILING_REQUESTS],
  'source keys': [LIMITED_WATCH],
  'source leases': [LIMITED_WATCH],
  'source users': [LIMITED_WATCH],
  'source release': [RELEASES],
  'source proxy': [LIMITED_WATCH],
  'client ports': [
    test('mirror/sources/zookeeper/preflight.etcd.test.ts', 'identifies and refuses wrong ports'),
  ],
  prefixes: [
    test('mirror/source-api/unmatched-prefixes.etcd.test.ts', 'warn about a prefix without keys'),
  ],

  destination: [START_ERRORS],
  'destination endpoints': [WRONG_ADDRESSES],
  'destination members': [START_ERRORS],
  'destination clocks': [MIRROR_HOST],
  'destination certificates': [MIRROR_HOST],
  'destination health': [START_ERRORS],
  'destination rights': [test(MIRROR_PREFLIGHT, 'tells a user without the root role')],
  'destination login': [
    test('init/init.etcd.test.ts', 'preflight warns of auth without --dest-user'),
  ],
  'destination contents': [START_ERRORS],
  'destination quota': [BUSY_PRIMARY],
  standby: [USABLE_STANDBY, OUTDATED_KIT],
  'standby members': [REPLICA_FAULTS],
  'standby clocks': [REPLICA_HOST],
  'standby certificates': [REPLICA_HOST],
  'standby releases': [REPLICA_FAULTS],
  'standby quota': [USABLE_STANDBY],
  'standby reaches us': [REPLICA_FAULTS],

  revisions: [FIRST_RUN],
  compaction: [script('preflight-of-watch/watch')],
  passwords: [RELEASES],
  'other etcd-syncers': [WRONG_ADDRESSES],
  limits: [FAILING_REQUESTS],
  'limit of operations': [LOWER_LIMITS],
  'limit of bytes': [LOWER_LIMITS, USABLE_STANDBY],
  'client trust': [test('init/init.etcd.test.ts', "a standby's lesser certificate")],
  tokens: [test('client-apps/survey/try-token.etcd.test.ts', "a replica's standby with %s")],
  Kubernetes: [test('preflight/clients.etcd.test.ts', 'its encryption need attention')],
  direction: [REPLICA_FAULTS],
  forwarding: [REPLICA_FAULTS],
  switchover: [REPLICA_FAULTS],
  failback: [OPERATIONS],
  rehearsal: [OPERATIONS],

  'peer ports': [REPLICA_KIT],
  role: [OPERATIONS],
  login: [OUTDATED_KIT],
  auth: [script('kit-test-of-mirror/mirror')],
  'temporary files': [REPLICA_KIT],
};

/** What `status` checks with a kit, besides those findings. */
const KIT: Rows<KitCheckName> = {
  'primary access': [OLD_KIT],
  'dead address': [OLD_KIT],
  'unnamed member': [OLD_KIT],
};

/** An unread member is a doubt, and one without an address is only noted. */
type MemberFault = `member ${Exclude<ComparedMember['result'], 'same' | 'unread' | 'no-address'>}`;
/** The other code with this prefix is the verdict's, under `keys`. */
type CheckError = Exclude<Extract<ErrorCode, `CHECK_${string}`>, 'CHECK_DIFFERENT'>;

/** What `check` finds, and the ways in which it can end without a result. */
const COMPARISONS: Rows<DifferenceKind | MemberFault | Doubt | CheckError> = {
  'key-missing': [PLANTED],
  'key-extra': [PLANTED],
  value: [PLANTED],
  binding: [PLANTED],
  'lease-missing': [PLANTED],
  'lease-extra': [PLANTED],
  'lease-ttl': [PLANTED],
  'user-missing': [PLANTED],
  'user-role': [PLANTED],
  'role-missing': [PLANTED],
  permission: [PLANTED],
  login: [LOGINS],
  'member differs': [
    test('replica/check.etcd.test.ts', 'damaged at only the last member'),
    script('standby-member-has-damaged-value/replica'),
    script('standby-member-loses-write/mirror'),
    script('standby-member-has-damaged-value/mirror'),
  ],
  'unread member': [
    script('standby-member-is-not-read/mirror'),
    script('standby-member-is-not-read/replica'),
  ],
  'standby behind': [NO_RESULT],
  'changes in flight': [test(CHECK, 'and as unsettled without one')],
  'changed keys': [script('check-of-newer-snapshot/mirror')],
  leases: [script('check-by-limited-user/watch')],
  password: [LOGINS],
  CHECK_NO_CHECKPOINT: [NO_RESULT],
  CHECK_NO_PAIR: [NO_RESULT],
};

const FENCE: Rows<FenceProblem> = {
  'both reachable': [
    FENCE_TEST,
    test('cli/fence.test.ts', 'the fence stops an address that is translated'),
  ],
  'neither reachable': [FENCE_TEST],
  'no answer': [FENCE_TEST],
  'closed port': [test('cli/fence.test.ts', 'does not take a closed port for the fence')],
  'wrong cluster': [FENCE_TEST],
};

/** How the other members can fail to confirm a download. */
const DOWNLOADS: Rows<Exclude<Tally['outcome'], 'agreed'>> = {
  refuted: [
    script('from-cluster-outvoted/mirror'),
    script('from-cluster-outvoted-after-compaction/mirror'),
  ],
  split: [script('from-cluster-unconfirmed/mirror')],
  short: [script('from-cluster-unconfirmed/mirror')],
};

const WRONG_RESTORE = test(
  'archive/compare.etcd.test.ts',
  'each way in which a restore can be wrong',
);
const SERVICE_PROOF = test('archive/proof.etcd.test.ts', 'finds a difference and an altered slice');

const ARCHIVE_FAULTS = script('archive-check-faults/archive');

const ARCHIVE_CHECKS: Rows<ProblemKind> = {
  damaged: [ARCHIVE_FAULTS],
  differs: [script('archive-check-differs/archive')],
  'other-cluster': [ARCHIVE_FAULTS],
  stale: [script('archive-check-stale/archive')],
  'not-confirmed': [ARCHIVE_FAULTS],
};

/** What an archive's proof finds, in the service and in `check`. */
const PROOFS: Rows<ProofDifference | 'objects' | 'not-confirmed'> = {
  'key-missing': [WRONG_RESTORE],
  'key-extra': [WRONG_RESTORE],
  'key-count': [WRONG_RESTORE],
  value: [WRONG_RESTORE, SERVICE_PROOF],
  revisions: [WRONG_RESTORE],
  binding: [WRONG_RESTORE],
  hash: [WRONG_RESTORE],
  leases: [WRONG_RESTORE],
  users: [WRONG_RESTORE],
  objects: [SERVICE_PROOF],
  'not-confirmed': [
    test('archive/compare.etcd.test.ts', 'a compaction during the comparison'),
    test('archive/compare.etcd.test.ts', 'a restored primary is not confirmed'),
  ],
};

export const CHECKS = {
  verdict: CONDITIONS,
  preflight: FINDINGS,
  "the kit's status": KIT,
  check: COMPARISONS,
  'fence --test': FENCE,
  '--from-cluster': DOWNLOADS,
  "an archive's proof": PROOFS,
  "an archive's check": ARCHIVE_CHECKS,
};
