import { leaseRows } from '../../../client-apps/inherited-leases/report.ts';
import { describeTask } from '../../../base/tasks.ts';
import {
  formatBytes,
  formatCount,
  formatCountOf,
  formatEntries,
  formatTime,
} from '../../../base/util/units.ts';
import {
  describeStep,
  describeStepProgress,
  type PromotionStatus,
  shownStep,
} from '../../../promotion/types.ts';
import { CONFIRM_CLEANUP, describeAttempts } from '../../../status/cleanup-status.ts';
import { describeNameProblem } from '../../../status/dns-status.ts';
import type { HaStatus } from '../../../status/ha-status.ts';
import { describeOldSource } from '../../../status/old-source-status.ts';
import { describePrimary } from '../../../status/primary-status.ts';
import { describeRehearsal } from '../../../status/rehearsal-status.ts';
import type { WatchStatus, ZooKeeperStatus } from '../../../status/source-status.ts';
import { describeHistory } from '../../../history/record/status.ts';
import {
  fallbackPaths,
  hasLag,
  hasLearner,
  isBacklogKnown,
  isLagKnown,
  isSilent,
  POSITIONS,
} from '../figures.ts';
import { describeConditions, describeVerdict } from '../overview/verdict.ts';
import type { Answer } from '../overview/types.ts';
import { describeArchive } from '../archive.ts';
import { configurationIn } from '../figures.ts';
import { describeSaves } from '../saves.ts';
import { type AssessedStatus, type CheckStatus, configuredName, type Status } from '../status.ts';
import { describeSnapshot } from '../verdict/verdict.ts';
import {
  formatAnswers,
  formatClusters,
  formatConditions,
  formatRestarts,
  formatTasks,
  formatVerdict,
} from './overview-text.ts';
import { describeSwitchovers } from './switchover-text.ts';
import { formatRows, type Row, type Terminal } from './text-layout.ts';

/*
 * Formats /status as text, for the `status` command and for logs. status.ts explains the fields.
 * Under --ha, `writer` is the active
 * instance.
 */

/**
 * Formats the output of `etcd-syncer status --verbose`: the three answers, the verdict, both
 * clusters, the conditions, and a table of whatever else applies.
 */
export function formatStatus(status: AssessedStatus, terminal: Terminal = {}): string {
  const { overview } = status;
  const rows = [
    ...mainRows(status),
    ...detailRows(status),
    ...dnsRows(status),
    ...errorRows(status),
  ];
  return [
    formatAnswers(overview, terminal),
    formatVerdict(describeVerdict(status), terminal),
    formatTasks(status.tasks, terminal),
    formatClusters(overview, terminal),
    formatConditions(describeConditions(status), terminal),
    formatRestarts(status.restarts, terminal),
    formatRows(rows, terminal),
  ]
    .filter(lines => lines.length > 0)
    .map(lines => lines.join('\n'))
    .join('\n\n');
}

export function mainRows(status: AssessedStatus): readonly Row[] {
  const { ha, promotion, check, watch, zookeeper, v2_keys, auth_held, replica } = status;
  // A dry run or a refusal describes the moment at which it ran.
  const isCurrent = promotion && !promotion.dry_run && promotion.step !== 'refused';
  // The phase says as much, unless there are leases to count.
  const isOver = promotion?.step === 'done' && (promotion.rehearsal || !promotion.leases?.watched);
  return [
    ['phase', status.overview.activity],
    ['direction', status.direction && describeDirection(status.direction)],
    ['instance', ha && describeInstance(ha)],
    ['promotion', isCurrent && !isOver ? describePromotion(promotion) : undefined],
    ...leaseRows({ lease_grace: status.lease_grace, ...promotion }),
    ...(status.grace_warnings ?? []).map((text): Row => ['warning', text]),
    ['rehearsal', status.rehearsal && describeRehearsal(status.rehearsal)],
    ['record', status.primary_record && describePrimary(status.primary_record)],
    ...(status.overview.copiers ?? []).map((text): Row => ['copier', text]),
    ...describeSaves(status.saves).map((text): Row => ['saved data', text]),
    ['switchover', status.switchover && describeSwitchovers(status.switchover)],
    ['log', status.log_full === true ? `FULL at ${formatBytes(status.log_bytes ?? 0)}` : undefined],
    ['history', status.history && describeHistory(status.history)],
    [
      'archive',
      status.archive &&
        archiveRow(describeArchive(status.archive, configurationIn(status), Date.now())),
    ],
    ['FALLBACK path', fallbackPaths(status).join('; ') || undefined],
    ['peer URL', isReachedBySource(status) ? undefined : NOT_REACHED],
    ['last direct write', replica?.forwards_writes ? describeDirectWrite(status) : undefined],
    ['check', check && describeCheck(check)],
    ['auth held', auth_held.map(({ what }) => what).join('; ') || undefined],
    ['watch', watch && describeWatch(watch)],
    ['zookeeper', zookeeper && describeZooKeeper(zookeeper)],
    ['v2 keys', v2_keys && `NOT replicated; ${v2_keys.writes} writes skipped since start-up`],
  ];
}

const NOT_REACHED =
  'NO primary member reaches the advertised peer URL, so snapshots cannot be received';

function detailRows(status: Status): readonly Row[] {
  const { destination, replica } = status;
  const isOpen = status.source.cluster_id !== '0';
  const { batches, operations, retries } = destination;
  const hashes = replica?.compared_at ? `matched at ${replica.compared_at}` : 'not compared yet';
  return [
    ['lag', hasLag(status) ? describeLag(status) : undefined],
    ['throughput', isOpen ? describeThroughput(status) : undefined],
    ...(isOpen ? [...positionRows(status), ...sourceRows(status)] : []),
    ['old primary', status.old_source && describeOldSource(status.old_source)],
    [configuredName('destination', status), describeDestination(status)],
    ...(replica?.members ?? []).map(
      ({ id, state, index, snapshot, non_voting }): Row => [
        `  ${id}`,
        `${state}, ${snapshot ? describeSnapshot(snapshot) : `at ${index}`}${non_voting ? ', not voting' : ''}`,
      ],
    ),
    ['to rejoin', describeRejoin(status)],
    ['forwarding', replica && describeForwarding(replica)],
    ['last direct write', replica?.forwards_writes ? undefined : describeDirectWrite(status)],
    ['raft index', replica && describeIndexGap(replica)],
    ['hashes', replica && hashes],
    ['leases', destination.leases?.toString()],
    [
      'batches',
      batches === undefined
        ? undefined
        : `${batches} with ${operations} operations, ${retries} retries`,
    ],
  ];
}

export function dnsRows({ dns = [] }: Status): readonly Row[] {
  return dns.map(problem => ['dns', describeNameProblem(problem)]);
}

function errorRows({ last_errors }: Status): readonly Row[] {
  return last_errors
    .slice(-3)
    .map(({ at, code, message, resolved }) => [
      'error',
      `${formatTime(at)} ${code}${resolved ? ' (resolved)' : ''} ${message}`,
    ]);
}

/** It matters while clients are moved to a standby that forwards their writes. */
function describeDirectWrite({ replica, old_source }: Status): string | undefined {
  if (replica === undefined || old_source !== undefined) return undefined;
  const at = replica.last_direct_write_at;
  return at ? formatTime(at) : 'none seen at the primary';
}

function describeDirection({ source, reversed }: NonNullable<Status['direction']>): string {
  return `from cluster ${source} since a failback${reversed ? ', the reverse of the options' : ''}`;
}

/** The options for a standby member that starts without its data. */
function describeRejoin({ replica }: Status): string | undefined {
  if (!replica?.initial_cluster || replica.members.length === 0) return undefined;
  const state = replica.members.length > 1 ? 'existing' : 'new';
  return `--initial-cluster-state=${state} --initial-cluster=${replica.initial_cluster}`;
}

function positionRows({ positions, replica }: Status): readonly Row[] {
  // Replica mode polls the revision, so the standby may be past it.
  const orLater = replica === undefined ? '' : ' or later';
  const { source_revision } = positions;
  const revision = source_revision > 0 ? ` (primary's revision ${source_revision}${orLater})` : '';
  return POSITIONS.filter(name => positions[name] !== undefined).map(name => [
    name,
    `${positions[name]}${name === 'confirmed' ? revision : ''}`,
  ]);
}

function sourceRows(status: Status): readonly Row[] {
  const { source } = status;
  const peers = hasLearner(status)
    ? source.peers.map((peer): Row => [`  ${peer.id}`, describePeer(peer)])
    : [['  connection', describeConnection(status)] as const];
  return [
    [configuredName('source', status), describeSource(status)],
    ...peers,
    ['', describeSilence(status)[0]],
  ];
}

function describeDestination({ destination }: Status): string | undefined {
  const parts = [
    ...(destination.endpoint === '' ? [] : [destination.endpoint]),
    ...(destination.blocked ? ['NOT accepting writes'] : []),
    ...(destination.consistent ? [] : ['NOT consistent with the primary']),
  ];
  return parts.length === 0 ? undefined : parts.join(', ');
}

/**
 * Formats the status as one line for a log, such as "replicating lag 0 entries, 0 B, 0.000 s 812
 * entries/s, 1.2 MiB/s confirmed 90112".
 */
export function formatStatusLine(status: AssessedStatus): string {
  const { overview, verdict, source, positions, destination, ha, tasks = [] } = status;
  const error = status.last_errors.at(-1);
  return [
    ...(verdict.state === 'good' ? [] : [`${verdict.text}:`]),
    overview.activity,
    `failover: ${overview.failover.answer}`,
    ...(ha === undefined ? [] : [describeInstance(ha)]),
    ...tasks.map(describeTask),
    ...(hasLag(status) ? [`lag ${describeLag(status)}`] : []),
    ...(source.cluster_id === '0'
      ? []
      : [describeThroughput(status), `confirmed ${positions.confirmed}`]),
    ...(status.source.connected ? describeSilence(status) : ['NOT connected to the primary']),
    ...(fallbackPaths(status).length === 0 ? [] : ['on a FALLBACK path']),
    ...(isReachedBySource(status) ? [] : ['peer URL not reached by the primary']),
    ...(destination.blocked ? ['standby NOT accepting writes'] : []),
    ...(destination.consistent ? [] : ['NOT consistent']),
    ...(status.auth_held.length === 0 ? [] : [`auth held ${status.auth_held.length}`]),
    ...(error === undefined ? [] : [`last error ${error.code} ${error.at}`]),
  ].join('  ');
}

function describeSilence(status: Status): string[] {
  const seconds = status.source.silent_seconds.toFixed(0);
  return isSilent(status) ? [`NO messages from the primary for ${seconds} s`] : [];
}

/**
 * Returns false if the learner can reach the source, but no member has opened a stream back to it.
 */
function isReachedBySource(status: Status): boolean {
  if (!hasLearner(status) || !status.source.connected) return true;
  return status.source.peers.some(peer => peer.servedMessageStream);
}

function describeLag(status: Status): string {
  const { lag } = status;
  if (!isBacklogKnown(status) || (lag.entries === 0 && !isLagKnown(status))) return 'unknown';
  return `${formatEntries(lag.entries)}, ${formatBytes(lag.bytes)}, ${lag.seconds.toFixed(3)} s`;
}

function describeThroughput({ throughput }: Status): string {
  const { entries_per_second: entries, bytes_per_second: bytes } = throughput;
  return `${formatCount(Math.round(entries))} entries/s, ${formatBytes(bytes)}/s`;
}

function describeWatch({ comparisons, all_leases, auth }: WatchStatus): string {
  return [
    `all keys compared ${comparisons} times`,
    ...(all_leases ? [] : ['leases without keys are NOT visible']),
    ...(auth ? [] : ['users and roles are NOT replicated: the source user cannot read them']),
  ].join('; ');
}

function describeSource({ source, watch, zookeeper }: Status): string {
  const { cluster_id, member_id, leader, term } = source;
  if (zookeeper !== undefined) return `ZooKeeper, epoch ${term}, connected as ${zookeeper.way}`;
  if (watch !== undefined) {
    return `cluster ${cluster_id}, watched${leader === '0' ? '' : ` through member ${leader}`}`;
  }
  return `cluster ${cluster_id}, learner ${member_id}, leader ${leader}, term ${term}`;
}

function describeZooKeeper(ensemble: ZooKeeperStatus): string {
  const { way, nodes, sessions, closed_nodes, digests_equal, without_digest } = ensemble;
  if (way === 'client') {
    return `${formatCountOf(nodes, 'node')}, ${formatCountOf(sessions, 'session')}, connected as a client: the copy is NOT verified by digests`;
  }
  const withoutDigest = without_digest === 0 ? '' : `, ${without_digest} had no digest`;
  const differs = ensemble.digest_differs ? ', currently DIFFERS: the copy is unverified' : '';
  const restricted =
    closed_nodes === 0 ? '' : `; ${closed_nodes} nodes have ACLs, which are NOT replicated`;
  return `${formatCountOf(nodes, 'node')}, ${formatCountOf(sessions, 'session')}, digest matched for ${digests_equal} transactions${withoutDigest}${differs}${restricted}`;
}

function archiveRow({ text, detail }: Answer): string {
  return `${text}. ${detail}`;
}

function describeCheck({ at, keys, differences, failed_at: failed }: CheckStatus): string {
  const found = differences === 0 ? 'no differences' : `${differences} DIFFERENCES`;
  const later = failed === undefined ? '' : `; a later check failed at ${formatTime(failed)}`;
  return `${formatTime(at)}, ${formatCount(keys)} keys: ${found}${later}`;
}

function describePromotion(promotion: PromotionStatus): string {
  const { progress, ready, hindrances, leases, lease_grace } = promotion;
  const parts = [describeStep(shownStep(promotion))];
  if (progress !== undefined) parts.push(describeStepProgress(progress));
  if (!ready) parts.push(...hindrances.map(({ text }) => text));
  if (leases !== undefined && leases.watched > 0) {
    const { watched, alive, revoked, gone, unknown } = leases;
    const settled = alive + revoked + gone + unknown;
    // The grace's own keepalives hide those of the clients.
    if (lease_grace !== undefined && settled + lease_grace.leases >= watched)
      return 'waiting for the grace to end, to see which leases clients renew';
    parts.push(`${settled} of ${watched} leases`);
  }
  return parts.join(', ');
}

function describeInstance({ role, replica, writer, passive, passive_instances }: HaStatus): string {
  if (role === 'writer') {
    const followed =
      passive_instances === undefined ? '' : `; passive instances following: ${passive_instances}`;
    return `${replica}, active${followed}`;
  }
  const active =
    writer === undefined ? 'no instance is active' : `${writer.name} is active (${writer.url})`;
  if (passive === undefined) return `${replica}, passive: ${active}`;
  const { warm, durable, lag_entries } = passive;
  const position = warm ? `${formatEntries(lag_entries)} behind it` : 'not following it';
  return `${replica}, passive: ${active}, ${position}, log up to ${durable}`;
}

/** Describes the single connection of a watch or a ZooKeeper session. */
function describeConnection(status: Status): string {
  const [server] = status.source.peers;
  const state = status.source.connected ? 'connected' : 'NOT connected';
  if (server === undefined) return state;
  return `${server.url}${server.version === undefined ? '' : ` ${server.version}`}, ${state}`;
}

function describePeer(peer: Status['source']['peers'][number]): string {
  const streams = [peer.msgappStream ? 'msgapp' : '', peer.messageStream ? 'message' : ''].filter(
    s => s !== '',
  );
  const up =
    streams.length > 0
      ? `streams ${streams.join(', ')}`
      : `down: ${peer.lastError ?? 'not dialed yet'}`;
  return `${peer.url} ${peer.version ?? 'version unknown'}, ${up}`;
}

function describeForwarding({
  forwards_writes,
  write_hold,
}: NonNullable<Status['replica']>): string {
  if (write_hold?.suspends_forwarding)
    return `off until ${CONFIRM_CLEANUP}; ${describeAttempts(write_hold)}`;
  if (write_hold) return `off; since the rehearsal, ${describeAttempts(write_hold)}`;
  return forwards_writes ? "on: the standby's clients can write to the primary" : 'off';
}

function describeIndexGap({
  index_gap: gap = 0,
  tokens_ahead = 0,
}: NonNullable<Status['replica']>): string | undefined {
  if (gap === 0) return undefined;
  const tokens = tokens_ahead > 0 ? '; its newest simple tokens would hang at the primary' : '';
  return `the standby is ${formatCount(Math.abs(gap))} ${gap > 0 ? 'ahead' : 'behind'}${tokens}`;
}
