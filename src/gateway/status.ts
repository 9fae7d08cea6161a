import type { SyncerError } from '../base/errors/errors.ts';
import type { Side } from '../base/model/side.ts';
import { SIDES } from '../base/model/side.ts';
import {
  BLANK,
  fitScreen,
  labelled,
  nextStepPart,
  type Part,
  type Rank,
} from '../server/status/text/one-screen.ts';
import {
  formatRows,
  paint,
  type Row,
  type Terminal,
  wrap,
} from '../server/status/text/text-layout.ts';
import { describePrimary, type PrimaryStatus } from '../status/primary-status.ts';
import type { ForwarderStats } from './forwarding/forwarder.ts';
import { type BySide, bySide, type Memory } from './memory.ts';
import { isTlsFailure } from './reading/member-api.ts';
import type { Route } from './route.ts';

/* A gateway's /status, and its text. Pure. */

/** The width of the summary's labels. */
const INDENT = 13;
const ADVICE =
  "Correct what is reported above. A gateway never fails over by itself: if a cluster is down, run `etcd-syncer status` on the service's host.";

const KEEP_FENCE =
  'If you have fenced the old primary, nothing: keep the fence until the failback. Otherwise, correct what is reported above.';

export interface MemberStatus {
  readonly url: string;
  /** Present if the URL has a name, each of whose addresses is listed. */
  readonly address?: string | undefined;
  readonly healthy: boolean;
  /** False also for a healthy member's spare path. */
  readonly in_use: boolean;
  /** True if the URL comes from the member list. */
  readonly discovered: boolean;
  /** Present if another cluster responds there. */
  readonly foreign?: true | undefined;
  /** Present if the primary record names this member as having wrong data. */
  readonly differs?: true | undefined;
  readonly error?: string | undefined;
}

export interface GatewayStatus {
  /** Absent for an installation without a name. */
  readonly name?: string | undefined;
  readonly verdict: { readonly state: 'good' | 'warning' | 'bad'; readonly text: string };
  readonly gateway: {
    readonly listen_addr: string;
    readonly serving?: Side | undefined;
    readonly problems: readonly string[];
    readonly connections: Pick<
      ForwarderStats,
      'open' | 'waiting' | 'limit' | 'rejected' | 'expired'
    >;
    readonly clusters: BySide<{
      readonly cluster_id?: string | undefined;
      /** Present for the cluster that the gateway serves, or has served last. */
      readonly last_revision?: number | undefined;
      readonly members: readonly MemberStatus[];
    }>;
  };
  readonly primary_record?: PrimaryStatus | undefined;
}

interface Facts {
  readonly name?: string | undefined;
  readonly listenAddr: string;
  readonly route: Route;
  readonly members: BySide<readonly MemberStatus[]>;
  readonly stats: ForwarderStats;
  /** Why a cluster cannot be read, if the gateway's login or certificate is the cause. */
  readonly rejections: BySide<SyncerError | undefined>;
  /** Other trouble of the gateway itself, with which it may miss a failover. */
  readonly faults: readonly (string | undefined)[];
  /** Warnings that the other facts do not show. */
  readonly problems: readonly (string | undefined)[];
}

export function buildStatus(facts: Facts): GatewayStatus {
  const { route, members } = facts;
  const { serving, memory } = route;
  const { open, waiting, limit, rejected, expired } = facts.stats;
  const clusters = bySide(side => ({
    cluster_id: memory.ids[side]?.toString(16),
    last_revision: memory.lastServed?.side === side ? memory.lastServed.revision : undefined,
    members: members[side],
  }));
  const faults = [...SIDES.map(side => describeRejection(side, facts)), ...facts.faults].filter(
    fault => fault !== undefined,
  );
  const warnings = [
    ...SIDES.map(side => describeDiffering(members[side])),
    ...SIDES.map(side => !facts.rejections[side] && describeUnread(side, members[side], route)),
    open >= limit &&
      `all ${limit} connections are in use: raise --max-connections and \`ulimit -n\``,
    ...facts.problems,
  ].filter(problem => typeof problem === 'string');
  const problems = [...route.problems, ...faults, ...warnings];
  const forwards = `The gateway forwards to the primary (${serving}, cluster ${serving && clusters[serving].cluster_id})`;
  let verdict: GatewayStatus['verdict'];
  if (serving === undefined)
    verdict = { state: 'bad', text: `The gateway is not forwarding: ${problems[0]}.` };
  else if (faults.length > 0)
    verdict = { state: 'bad', text: `${forwards}, but it may miss a failover.` };
  else verdict = { state: problems.length > 0 ? 'warning' : 'good', text: `${forwards}.` };
  const connections = { open, waiting, limit, rejected, expired };
  return {
    name: facts.name,
    verdict,
    gateway: { listen_addr: facts.listenAddr, serving, problems, connections, clusters },
    primary_record: recordOf(memory),
  };
}

function describeRejection(side: Side, { rejections, route }: Facts): string | undefined {
  const error = rejections[side];
  if (error === undefined) return undefined;
  const unread = `${nameOf(side, route.memory)} cannot be read, because`;
  return isTlsFailure(error)
    ? `${unread} the TLS settings do not work (${error.code})`
    : `${unread} the gateway's login is missing or rejected (${error.code}): run \`etcd-syncer init --renew\` on the service's host, follow its steps, and restart this gateway with that host's gateway files`;
}

function describeDiffering(members: readonly MemberStatus[]): string | undefined {
  const differing = members.filter(({ differs }) => differs).map(describeMemberAt);
  if (differing.length === 0) return undefined;
  return `the primary has other data at ${differing.join(', ')} than at its other members, so no client is sent there: stop that member, and replace it`;
}

function describeUnread(
  side: Side,
  members: readonly MemberStatus[],
  { serving, memory }: Route,
): string | undefined {
  const name = nameOf(side, memory);
  const isUnread = members.length > 0 && !members.some(each => each.healthy && !each.error);
  if (isUnread && serving !== undefined)
    return `${name} cannot be read, so a change of the primary may go unnoticed`;
  if (isUnread && members.some(isLeaderless) && side !== (memory.namedPrimary?.primary ?? 'source'))
    return `${name} has no leader, which is normal for a replica's standby that has lost its primary: it can still be promoted`;
  // A name often has an address that nothing listens on, such as one for IPv6.
  const works = (url: string): boolean =>
    members.some(each => each.url === url && each.in_use && !each.error);
  const failed = members.filter(
    each => each.error && !each.discovered && !each.differs && (each.foreign || !works(each.url)),
  );
  return failed.length > 0
    ? `${name} cannot be read at ${failed.map(describeMemberAt).join(', ')}`
    : undefined;
}

/** A record does not show whether the cluster that lost its role has since become a standby. */
function nameOf(side: Side, { namedPrimary, conflict }: Memory): string {
  if (conflict !== undefined) return `the ${side}`;
  if (side === (namedPrimary?.primary ?? 'source')) return `the primary (${side})`;
  return `the ${namedPrimary === undefined ? 'standby' : 'other cluster'} (${side})`;
}

function isLeaderless({ error }: Pick<MemberStatus, 'error'>): boolean {
  return error?.includes('etcdserver: no leader') === true;
}

function recordOf({ namedPrimary, conflict }: Memory): PrimaryStatus | undefined {
  if (conflict !== undefined) return { open: false, conflict: conflict.text };
  if (namedPrimary === undefined) return undefined;
  const { primary, epoch, cause, isOpen, closedFor } = namedPrimary.record;
  return { cluster_id: primary.toString(16), epoch, cause, open: isOpen, closed_for: closedFor };
}

/** The output of `status --verbose`. */
export function formatGatewayStatus(status: GatewayStatus, terminal: Terminal): string {
  const { verdict } = status;
  const clusters = clustersOf(status).flatMap(({ side, title, members }): Row[] => [
    [side, title],
    ...members.map((member): Row => ['', describeMember(member)]),
  ]);
  const rows = [...warningRows(status), ...stateRows(status), ...clusters];
  const headline = wrap(verdict.text, 0, terminal).join('\n');
  return [paint(headline, verdict.state, terminal), '', ...formatRows(rows, terminal)].join('\n');
}

/** The default output of `status`, which fits one screen. */
export function formatGatewaySummary(status: GatewayStatus, terminal: Terminal): string {
  const { state, text } = status.verdict;
  const row = ([name, value = '']: Row, ranks: readonly Rank[]): Part =>
    labelled(name.padEnd(INDENT), INDENT, value, ranks, terminal);
  const headline = wrap(text, 0, terminal).map(line => paint(line, state, terminal));
  const parts: Part[] = [
    [['always', headline]],
    BLANK,
    ...warningRows(status).map(each => row(each, ['essential', 'essential', 'explanation'])),
    ...stateRows(status).map(each => row(each, ['explanation'])),
    ...clustersOf(status).flatMap(({ side, title, members }) => {
      const failing = members.filter(({ healthy, error }) => !healthy || error !== undefined);
      const count = `${members.length - failing.length} of ${members.length} addresses are healthy`;
      return [
        row([side, `${title}; ${count}`], ['essential', 'essential']),
        ...failing.map(member => row(['', describeMember(member)], ['background'])),
      ];
    }),
  ];
  return fitScreen(parts, nextStepPart(adviceFor(status), terminal), terminal);
}

function adviceFor({ verdict, gateway, primary_record }: GatewayStatus): string {
  if (verdict.state === 'good') return 'Nothing.';
  const isOtherCutOff = SIDES.some(
    side => side !== gateway.serving && gateway.clusters[side].members.every(each => each.error),
  );
  const isAfterFailover = verdict.state === 'warning' && primary_record?.cause === 'promotion';
  return isAfterFailover && gateway.serving && isOtherCutOff ? KEEP_FENCE : ADVICE;
}

/** The verdict of a gateway that is not forwarding has the first problem. */
function warningRows({ gateway }: GatewayStatus): Row[] {
  return gateway.problems.slice(gateway.serving ? 0 : 1).map(text => ['warning', text]);
}

function stateRows({ gateway, primary_record: record }: GatewayStatus): Row[] {
  const { open, limit, waiting, rejected, expired } = gateway.connections;
  return [
    ['listening', gateway.listen_addr],
    [
      'connections',
      `${open} of ${limit} open, ${waiting} waiting; so far ${rejected} rejected, ${expired} timed out`,
    ],
    ['record', record === undefined ? 'none' : describePrimary(record)],
  ];
}

function clustersOf({ gateway }: GatewayStatus) {
  return SIDES.map(side => {
    const { cluster_id: id, members } = gateway.clusters[side];
    const role = side === gateway.serving ? ', the primary' : '';
    return {
      side,
      members,
      title: id === undefined ? 'not identified yet' : `cluster ${id}${role}`,
    };
  }).filter(({ members }) => members.length > 0);
}

export function formatGatewayLine({ verdict, gateway }: GatewayStatus): string {
  return `${verdict.state}  connections=${gateway.connections.open}  ${verdict.text}`;
}

export function describeMemberAt({ url, address }: MemberStatus): string {
  return address === undefined ? url : `${url} (${address})`;
}

function describeMember(member: MemberStatus): string {
  const { healthy, in_use, discovered, error } = member;
  const url = describeMemberAt(member);
  if (isLeaderless({ error })) return `${url} responds, but has no leader`;
  if (error !== undefined) return error.includes(url) ? error : `${url}: ${error}`;
  if (!healthy) return `${url} has not been read yet`;
  return `${url} is healthy${in_use ? '' : ', a spare path'}${discovered ? ' (discovered)' : ''}`;
}
