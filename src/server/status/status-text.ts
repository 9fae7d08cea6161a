import { formatBytes, formatCount, formatEntries } from '../../base/util/units.ts';
import type { PromotionStatus } from '../promotion/types.ts';
import { describeStep } from '../promotion/types.ts';
import type { HaStatus } from './ha-status.ts';
import { describeProgress } from './phase.ts';
import type { PublishStatus, WatchStatus, ZooKeeperStatus } from './source-status.ts';
import type { CheckStatus, Status } from './status.ts';
import { describeSnapshot } from './verdict.ts';

/** A leader sends heartbeats several times a second. */
const LONG_SILENCE_SECONDS = 10;

/** The terminal that the status is shown on; both fields are undefined for a file or another program. */
export interface Paper {
  readonly columns?: number;
  readonly isColoured?: boolean;
}

/** For people: what is wrong and what to do, then a table. */
export function formatStatus(status: Status, paper: Paper = {}): string {
  const verdict = describeVerdict(status.verdict, paper);
  return [...verdict, ...(verdict.length === 0 ? [] : ['']), formatTable(status, paper)].join('\n');
}

const COLOURS = { good: 32, warning: 33, bad: 31 } as const;
const MARKS = { good: '✓', warning: '!', bad: '✗' } as const;

function describeVerdict(verdict: Status['verdict'], { columns, isColoured }: Paper): string[] {
  if (verdict === undefined) return [];
  const { state, text, detail, since, code, action } = verdict;
  const head = `${MARKS[state]} ${text}`;
  const facts = [
    ...(since === undefined ? [] : [`Since ${since}.`]),
    detail,
    ...(code === undefined ? [] : [`${code}.`]),
  ];
  return [
    ...wrapped(head, '', columns).map(line =>
      isColoured === true ? `\u001b[1;${COLOURS[state]}m${line}\u001b[0m` : line,
    ),
    ...wrapped(facts.filter(fact => fact !== '').join(' '), '  ', columns),
    ...(action === undefined ? [] : wrapped(`What to do: ${action}`, '  ', columns)),
  ];
}

/** The words in lines of that many columns, each behind `margin`. */
function wrapped(text: string, margin: string, columns = Number.POSITIVE_INFINITY): string[] {
  const lines: string[] = [];
  const room = Math.max(20, columns - margin.length - 1);
  let line = '';
  for (const word of text.split(' ')) {
    if (line !== '' && line.length + 1 + word.length > room) {
      lines.push(line);
      line = word;
    } else line = line === '' ? word : `${line} ${word}`;
  }
  return [...lines, line].filter(each => each !== '').map(each => margin + each);
}

/** A line of the table; undefined = there is nothing to say. */
type Row = readonly [name: string, value: string | undefined];

function formatTable(status: Status, { columns }: Paper): string {
  const { positions, source, destination, ha, bootstrap, promotion } = status;
  const { publish, check, watch, zookeeper, v2_keys, auth_held, replica } = status;
  const all: readonly Row[] = [
    ['phase', status.phase],
    ['replica', ha && describeReplica(ha)],
    ['bootstrap', bootstrap && describeProgress(bootstrap)],
    ['promotion', promotion && describePromotion(promotion)],
    ['lag', describeLag(status)],
    ['throughput', describeThroughput(status)],
    ['received', String(positions.received)],
    ['committed', String(positions.committed)],
    ['durable', String(positions.durable)],
    ['resolved', String(positions.resolved)],
    ['confirmed', `${positions.confirmed} (source revision ${positions.source_revision})`],
    ['checkpoint', String(positions.checkpoint)],
    ['source', describeSource(status)],
    ...source.peers.map((peer): Row => [`  ${peer.id}`, describePeer(peer)]),
    ['', isDialed(status) ? undefined : 'NO member reaches our peer URL: no snapshot can come'],
    ['', describeSilence(source)[0]],
    [
      'destination',
      [
        destination.endpoint,
        ...(destination.blocked ? ['takes NO writes'] : []),
        ...(destination.consistent ? [] : ['NOT consistent: an entry is half done']),
      ].join(', '),
    ],
    ...(replica?.members ?? []).map(
      ({ id, state, index, snapshot }): Row => [
        `  ${id}`,
        `${state}, ${snapshot ? describeSnapshot(snapshot) : `at ${index}`}`,
      ],
    ),
    ['last direct write', replica && (replica.last_direct_write_at ?? 'none seen at the source')],
    [
      'hashes',
      replica &&
        (replica.compared_at === undefined
          ? 'not compared yet'
          : `equal at ${replica.compared_at}`),
    ],
    ['name', publish && describePublish(publish)],
    ['leases', String(destination.leases)],
    ['check', check && describeCheck(check)],
    [
      'batches',
      `${destination.batches} with ${destination.operations} operations, ${destination.retries} retries`,
    ],
    ['auth held', auth_held.length === 0 ? 'none' : auth_held.map(({ what }) => what).join('; ')],
    ['watch', watch && describeWatch(watch)],
    ['zookeeper', zookeeper && describeZooKeeper(zookeeper)],
    ['v2 keys', v2_keys && `NOT replicated; ${v2_keys.writes} writes since the start`],
    ...status.last_errors
      .slice(-3)
      .map(({ at, code, message }): Row => ['error', `${at} ${code} ${message}`]),
  ];
  const rows = all.flatMap(([name, value]) => (value === undefined ? [] : [{ name, value }]));
  const width = Math.max(...rows.map(({ name }) => name.length));
  const margin = ' '.repeat(width + 2);
  return rows
    .map(({ name, value }) => {
      const lines = wrapped(value, margin, columns);
      return `${name.padEnd(width)}  ${lines.join('\n').slice(margin.length)}`;
    })
    .join('\n');
}

/**
 * One line, for a log of them: "replicating  lag 0 entries, 0 B, 0.000 s  812 entries/s, 1.2 MiB/s  confirmed 90112
 * ...".
 */
export function formatStatusLine(status: Status): string {
  const { source, positions, destination, ha } = status;
  const up = source.peers.filter(peer => peer.msgappStream).length;
  const error = status.last_errors.at(-1);
  const { verdict } = status;
  return [
    ...(verdict === undefined || verdict.state === 'good' ? [] : [`${verdict.text}:`]),
    status.phase,
    ...(ha === undefined ? [] : [describeReplica(ha)]),
    ...(status.bootstrap === undefined ? [] : [describeProgress(status.bootstrap)]),
    `lag ${describeLag(status)}`,
    describeThroughput(status),
    `confirmed ${positions.confirmed}`,
    ...(up === 0 ? ['no stream from the source'] : describeSilence(source)),
    ...(isDialed(status) ? [] : ['not reached by the source']),
    ...(destination.blocked ? ['NO writes to the destination'] : []),
    ...(destination.consistent ? [] : ['NOT consistent']),
    ...(status.auth_held.length === 0 ? [] : [`auth held ${status.auth_held.length}`]),
    ...(error === undefined ? [] : [`last error ${error.code} ${error.at}`]),
  ].join('  ');
}

/** Warns of a silent leader. Open streams prove nothing: other members have them too, and send nothing on them. */
function describeSilence(source: Status['source']): string[] {
  const { silent_seconds: silent, heartbeat_seconds: heartbeat = 0 } = source;
  return silent < Math.max(LONG_SILENCE_SECONDS, 2 * heartbeat)
    ? []
    : [`NOTHING heard of the source for ${silent.toFixed(0)} s`];
}

/** Returns true when a member has a stream to us, or when there is no seat and so no stream to expect. */
function isDialed({ source: { peers } }: Status): boolean {
  return peers.length === 0 || peers.some(peer => peer.servedMessageStream);
}

function describeLag({ lag }: Status): string {
  return `${formatEntries(lag.entries)}, ${formatBytes(lag.bytes)}, ${lag.seconds.toFixed(3)} s`;
}

function describeThroughput({ throughput }: Status): string {
  const { entries_per_second: entries, bytes_per_second: bytes } = throughput;
  return `${formatCount(Math.round(entries))} entries/s, ${formatBytes(bytes)}/s`;
}

function describeWatch({ comparisons, all_leases, auth }: WatchStatus): string {
  return [
    `all keys compared ${comparisons} times`,
    ...(all_leases ? [] : ['leases without keys NOT seen']),
    ...(auth ? [] : ['users and roles NOT replicated: our user may not read them']),
  ].join('; ');
}

function describeSource({ source, watch, zookeeper }: Status): string {
  const { cluster_id, member_id, leader, term } = source;
  if (zookeeper !== undefined) return `ZooKeeper, epoch ${term}, followed as its ${zookeeper.way}`;
  if (watch !== undefined) return `cluster ${cluster_id}, watched at member ${leader}`;
  return `cluster ${cluster_id}, our seat ${member_id}, leader ${leader}, term ${term}`;
}

function describeZooKeeper(ensemble: ZooKeeperStatus): string {
  const { way, nodes, sessions, closed_nodes, digests_equal, without_digest } = ensemble;
  if (way === 'client') {
    return `${nodes} nodes, ${sessions} sessions, followed as a client: NO digest proves the copy`;
  }
  const unproven = without_digest === 0 ? '' : `, ${without_digest} came without one`;
  const differs = ensemble.digest_differs ? ', DIFFERS now: the copy is not proven' : '';
  const closed = closed_nodes === 0 ? '' : `; ${closed_nodes} nodes have ACLs, NOT replicated`;
  return `${nodes} nodes, ${sessions} sessions, digest equal after ${digests_equal} transactions${unproven}${differs}${closed}`;
}

function describeCheck({ at, keys, differences, failed_at: failed }: CheckStatus): string {
  const found = differences === 0 ? 'nothing differs' : `${differences} DIFFERENCES`;
  const later = failed === undefined ? '' : `; the one of ${failed} failed`;
  return `${at}, ${formatCount(keys)} keys: ${found}${later}`;
}

function describePromotion(promotion: PromotionStatus): string {
  const { step, progress, dry_run, ready, hindrances, leases } = promotion;
  const parts = [dry_run ? `dry run: ${ready ? 'ready' : 'not ready'}` : step];
  if (progress !== undefined) parts.push(describeStep(progress));
  if (!ready && !dry_run) parts.push(...hindrances.map(({ text }) => text));
  if (leases !== undefined && leases.watched > 0) {
    const { watched, alive, revoked, gone, unknown } = leases;
    parts.push(`${alive + revoked + gone + unknown} of ${watched} leases`);
  }
  return parts.join(', ');
}

function describeReplica({ role, replica, writer, standby, standbys }: HaStatus): string {
  if (role === 'writer') {
    const followed = standbys === undefined ? '' : `; followed by ${standbys}`;
    return `${replica}, which writes${followed}`;
  }
  const who = writer === undefined ? 'nobody writes' : `${writer.name} writes (${writer.url})`;
  if (standby === undefined) return `${replica}, ${role}: ${who}`;
  const { warm, durable, lag_entries } = standby;
  const held = warm ? `${formatEntries(lag_entries)} behind it` : 'does not follow it';
  return `${replica}, ${role}: ${who}, ${held}, log up to ${durable}`;
}

function describePublish({ state, reason }: PublishStatus): string {
  return reason === undefined ? state : `${state}: ${reason}`;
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
