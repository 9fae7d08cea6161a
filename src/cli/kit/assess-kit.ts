import type { ErrorCode } from '../../base/errors/error-codes.ts';
import type { Finding } from '../../base/errors/finding.ts';
import { SIDES, type Side } from '../../base/model/side.ts';
import { otherSide } from '../../clusters/primary/decide.ts';
import {
  type ClusterReading,
  decideRoles,
  type PairReading,
  type PairRoles,
} from '../../clusters/primary/roles.ts';
import { capitalize } from '../../status/assessment.ts';
import { hasUrl } from '../../learner/membership/source-members.ts';
import type { Answer } from '../../server/status/overview/types.ts';

/* Decides what `status` says with an emergency kit. Pure. */

const FAIL_OVER =
  'fence it with `etcd-syncer fence`, and run `etcd-syncer promote --accept-loss --standby-only`';
const RENEW =
  "If a password, a certificate or the members have changed, update the service's files, run `init --renew` on its host, and copy the kit here again.";
const UNREACHABLE: readonly ErrorCode[] = [
  'SOURCE_UNREACHABLE',
  'DEST_UNREACHABLE',
  'STANDBY_UNREACHABLE',
  'PEER_UNREACHABLE',
];

export interface KitFacts {
  readonly pair: PairReading;
  /** The members' client URLs, or a name for a source that the kit does not read. */
  readonly names: Readonly<Record<Side, string>>;
  readonly endpoints: Readonly<Record<Side, readonly string[]>>;
  /** The kit's addresses at which nothing listens. */
  readonly deadUrls: Readonly<Record<Side, readonly string[]>>;
  /** The result of `preflight --standby-only`. */
  readonly findings: readonly Finding[];
}

/** The output of `status --json` with a kit. */
export interface KitStatus {
  readonly kit: {
    readonly primary: Answer & { readonly cluster?: Side };
    readonly standby: Answer & { readonly cluster?: Side };
    readonly failover: Answer;
    readonly findings: readonly Finding[];
  };
  readonly verdict: Verdict;
}

interface Verdict {
  readonly state: 'good' | 'warning' | 'bad';
  readonly text: string;
  readonly code?: ErrorCode | undefined;
  readonly action: string;
}

const UNKNOWN = { state: 'unknown', text: 'Unknown', detail: '' } as const;

export function assessKit(facts: KitFacts): KitStatus {
  const roles = decideRoles(facts.pair);
  const { verdict, ...answers } =
    roles.kind === 'paired' ? assessPair(facts, roles) : assessWithoutStandby(facts, roles);
  return { kit: { ...answers, findings: facts.findings }, verdict };
}

type Assessment = Omit<KitStatus['kit'], 'findings'> & { readonly verdict: Verdict };

function assessPair(facts: KitFacts, roles: PairRoles & { kind: 'paired' }): Assessment {
  const { pair, names, findings } = facts;
  const side = otherSide(roles.standby);
  const { error } = pair[side];
  const isDown = error !== undefined && UNREACHABLE.includes(error.code);
  const obstacle = findings.find(({ state }) => state === 'error');
  const answers: Omit<Assessment, 'verdict'> = {
    primary: {
      cluster: side,
      state: isDown ? 'bad' : error ? 'unknown' : 'good',
      text: names[side],
      detail: isDown ? 'It is not responding to this host.' : error ? 'It cannot be read.' : '',
    },
    standby: { cluster: roles.standby, state: 'good', text: names[roles.standby], detail: '' },
    failover:
      roles.state === 'rehearsing'
        ? { state: 'warning', text: "Only with the rehearsal's data", detail: '' }
        : assessFailover(findings),
  };
  const verdict = (state: Verdict['state'], text: string, action: string, code?: ErrorCode) => ({
    ...answers,
    verdict: { state, text, action, code },
  });
  if (roles.state === 'promoting')
    return verdict(
      'bad',
      'A promotion has begun, and has not finished',
      'If its process has ended, run `etcd-syncer promote --accept-loss --standby-only`.',
    );
  if (roles.state === 'rehearsing')
    return verdict(
      'warning',
      'A rehearsal is running',
      "A failover through the service discards the test's writes. Use this kit only if the service is lost.",
    );
  const hasDead = SIDES.some(each => facts.deadUrls[each].length > 0);
  const remedy = hasDead ? `If a member is stopped, start it. ${RENEW}` : RENEW;
  if (obstacle) return verdict('bad', 'This kit cannot promote the standby', remedy, obstacle.code);
  if (isDown)
    return verdict(
      'bad',
      'The primary is not responding',
      `If it is lost together with etcd-syncer's host, ${FAIL_OVER}. If the service is running, fail over on its host instead.`,
      error.code,
    );
  const warning = findWarning(facts, side);
  const isUntested = findings.some(each => each === warning && each.state === 'unknown');
  const action = isUntested ? 'Repeat this command while etcd-syncer is replicating.' : remedy;
  if (warning) return verdict('warning', capitalize(warning.text), action, warning.code);
  return verdict(
    'good',
    'This kit can fail over, also after the roles are swapped',
    `Nothing. If the primary is lost together with etcd-syncer's host, ${FAIL_OVER}.`,
  );
}

function assessFailover(findings: readonly Finding[]): Answer {
  const obstacle = findings.find(({ state }) => state === 'error');
  if (obstacle) return { state: 'bad', text: 'No', detail: `${capitalize(obstacle.text)}.` };
  const doubt = findings.find(({ state }) => state === 'unknown');
  if (doubt === undefined) return { state: 'good', text: 'Yes, from this host', detail: '' };
  const detail = `Not confirmed: ${doubt.text}.`;
  return { state: 'unknown', text: 'Yes, as far as this host could test', detail };
}

type Warning = Pick<Finding, 'text' | 'code'>;

/**
 * These find what would spoil a later failover, such as one in the opposite direction. Each needs a
 * row in test/invariants/checks.ts.
 */
const KIT_CHECKS = {
  'primary access': ({ pair }, primary) => {
    const { error } = pair[primary];
    return error && { code: error.code, text: `this kit cannot use the primary: ${error.message}` };
  },
  'dead address': ({ deadUrls }) => {
    const dead = [...deadUrls.source, ...deadUrls.destination];
    if (dead.length === 0) return undefined;
    return { text: `this kit names ${dead.join(', ')}, where nothing responds` };
  },
  'unnamed member': ({ pair, endpoints }) => {
    const missing = SIDES.flatMap(side => unnamedMembers(pair[side], endpoints[side]));
    if (missing.length === 0) return undefined;
    return {
      text: `a fence made during an outage would miss ${missing.join(', ')}: add each member to source-endpoints or dest-endpoints in the service's file`,
    };
  },
} satisfies Record<string, (facts: KitFacts, primary: Side) => Warning | undefined>;

export type KitCheckName = keyof typeof KIT_CHECKS;

function findWarning(facts: KitFacts, primary: Side): Warning | undefined {
  const warnings: (Warning | undefined)[] = Object.values(KIT_CHECKS).map(check =>
    check(facts, primary),
  );
  return (
    warnings.find(Boolean) ??
    facts.findings.find(({ state }) => state === 'warning' || state === 'unknown')
  );
}

/** Returns nothing if the endpoints are other names than the members advertise, such as a load balancer's. */
function unnamedMembers({ memberUrls }: ClusterReading, endpoints: readonly string[]): string[] {
  const unnamed = memberUrls.filter(urls => !urls.some(url => hasUrl(endpoints, url)));
  const isIncomplete = unnamed.length < memberUrls.length && endpoints.length < memberUrls.length;
  return isIncomplete ? unnamed.flat() : [];
}

function assessWithoutStandby(
  { pair, names }: KitFacts,
  roles: Exclude<PairRoles, { kind: 'paired' }>,
): Assessment {
  const error = pair.destination.error ?? pair.source.error;
  const isLockedOut = error !== undefined && !UNREACHABLE.includes(error.code);
  const failover: Answer = { state: 'bad', text: 'No', detail: error ? `${error.message}.` : '' };
  const verdict = {
    state: 'bad',
    code: error?.code,
    text: isLockedOut ? 'This kit cannot use the clusters' : 'No standby is responding',
    action: error
      ? `Check that the standby is running, and that this host reaches it. ${RENEW}`
      : "Run `status` on etcd-syncer's host, which says how to get a standby. If that host is lost, see docs/4-recover/failback.md.",
  } as const;
  if (roles.kind === 'unknown') {
    const primary = { ...UNKNOWN, detail: `${capitalize(roles.reason)}.` };
    return { primary, standby: UNKNOWN, failover, verdict };
  }
  const cluster = roles.primary;
  const isAlone = pair[otherSide(cluster)].view.clusterId === undefined;
  const detail = isAlone
    ? 'It was promoted last, as far as it knows. The other cluster cannot be read.'
    : 'Keep clients away from the other cluster.';
  return {
    primary: { cluster, state: isAlone ? 'warning' : 'good', text: names[cluster], detail },
    standby: isAlone ? UNKNOWN : { state: 'bad', text: 'There is none', detail: '' },
    failover,
    verdict: isLockedOut
      ? verdict
      : {
          ...verdict,
          text: `The promoted cluster has no standby${isAlone ? ' that responds' : ''}`,
          action:
            "Run `status` on etcd-syncer's host, which says how to get a standby. If that host is lost, see docs/4-recover/failback.md.",
        },
  };
}
