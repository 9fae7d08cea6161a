import { type Side, SIDES } from '../base/model/side.ts';
import { formatCount } from '../base/util/units.ts';
import { describeClosed, describeRelease } from '../clusters/primary/closed.ts';
import {
  type ClusterView,
  decidePrimary,
  type Following,
  type NamedPrimary,
  otherSide,
  type PairView,
  standbyState,
  unseen,
} from '../clusters/primary/decide.ts';
import { confirmationCommand } from '../clusters/primary/record.ts';
import { expectedId, identify, type Readings } from './identify.ts';
import { type BySide, bySide, hasDecision, type LastServed, type Memory } from './memory.ts';
import { isPaired, selectPairs, withoutCopiers } from './pairs.ts';

/* Decides where clients go. Pure. */

export interface Route {
  /** The argument for the next decision. */
  readonly memory: Memory;
  /** The cluster that gets new connections. Without one, they wait. */
  readonly serving: Side | undefined;
  /** What happens to the connections that each cluster has already. */
  readonly connections: BySide<'keep' | 'drain' | 'close'>;
  /** If no cluster is served, the first one says why. */
  readonly problems: readonly string[];
}

const STANDBY_STATES = {
  following: 'is a standby',
  rehearsing: 'is in a rehearsal',
  promoting: 'has an unfinished promotion',
} as const;
const SWAPPED = ': check that --source-endpoints and --dest-endpoints are not swapped';

const UNPAIRED =
  "neither cluster is the other's standby, and no primary record names them, so the gateway would not see a failover: check that the endpoints and --checkpoint-prefix are those of the service, and that it replicates";

interface Circumstances {
  /** False for ZooKeeper, which has no record, and cannot serve etcd's clients. */
  readonly hasSource?: boolean;
  /** True for a remembered cluster that has members for clients, whether or not it can be read. */
  readonly isReachable?: BySide<boolean>;
  /** The latest revision of each remembered cluster, also of one that has fallen silent since. */
  readonly revisions?: BySide<number | undefined>;
}

export function decideRoute(
  before: Memory,
  readings: Readings,
  { hasSource = true, isReachable, revisions }: Circumstances = {},
): Route {
  const known = identify(before, readings);
  const own = bySide(side =>
    readings[side]?.clusterId === known.ids[side] ? readings[side] : undefined,
  );
  const seen = bySide(side => own[side] ?? unseen(known.ids[side]));
  const current = known.namedPrimary?.primary ?? 'source';
  const { pair, disagreement } = selectPairs(hasSource ? withoutCopiers(seen) : seen, current);
  const isComplete = own.destination !== undefined && (own.source !== undefined || !hasSource);
  const memory = learn(known, pair, isComplete);
  const { namedPrimary } = memory;
  const conflict = memory.conflict?.text ?? disagreement;
  const primary = namedPrimary?.primary ?? 'source';
  const state = standbyStateOf(pair, primary) ?? (memory.isRehearsing ? 'rehearsing' : undefined);
  const isClosed = namedPrimary?.record.isOpen === false;
  const isDecided = conflict === undefined || hasDecision(memory);
  const wasStandby = own[primary] ? state !== undefined : memory.wasStandby === true;
  // A rejected login or certificate is silence, and silence changes nothing.
  const isLastKnown = isReachable?.[primary] === true && hasDecision(memory) && !wasStandby;
  const isPresent = own[primary] !== undefined || isLastKnown;
  // The revision of a cluster that has been replaced means nothing to its successor.
  const isSame = (side: Side): boolean => before.ids[side] === memory.ids[side];
  const last = before.lastServed && isSame(before.lastServed.side) ? before.lastServed : undefined;
  const hold = findRevisionHold(last, namedPrimary, own[primary]?.revision);
  const isServed = isDecided && !isClosed && hold === undefined && state === undefined && isPresent;
  const isLast = isServed || (primary === last?.side && !wasStandby);
  const revision = (isSame(primary) ? revisions?.[primary] : undefined) ?? own[primary]?.revision;

  const conflictText =
    conflict &&
    `${conflict}, so no client is moved: ${conflict === disagreement ? 'promote the other pairs too, or ' : ''}name the primary with \`etcd-syncer promote --confirm-primary=CLUSTER_ID\` on the service's host`;
  const problems = [
    !isDecided && conflictText,
    isClosed && describeClosed(namedPrimary.record),
    state &&
      `the ${primary} ${STANDBY_STATES[state]}, and no other primary is known${namedPrimary === undefined && looksSwapped(own) ? SWAPPED : ''}${namedPrimary ? describeReturn(readings, primary) : ''}`,
    isDecided &&
      readings[primary] === undefined &&
      !isLastKnown &&
      (hasSource || primary === 'destination'
        ? `no member of the primary (${primary}) can be read`
        : 'the primary is ZooKeeper, and the standby has not been promoted'),
    !isClosed && state === undefined && hold,
    ...[primary, otherSide(primary)].map(
      side => own[side] === undefined && describeStranger(memory, readings, side),
    ),
    isDecided && conflictText,
    isComplete && conflict === undefined && !isPaired(pair) && UNPAIRED,
  ];
  return {
    memory: {
      ...memory,
      hasServed: namedPrimary === undefined && (isServed || memory.hasServed === true),
      isRehearsing: state === 'rehearsing',
      wasStandby,
      lastServed: isLast ? servedAt(primary, revision, last) : last,
    },
    serving: isServed ? primary : undefined,
    connections: bySide(side => {
      if (side !== primary) return namedPrimary?.record.cause === 'switchover' ? 'drain' : 'close';
      if (isClosed || state === 'rehearsing') return 'close';
      // A switchover's old primary becomes a standby a moment before the new record can be read.
      return state === undefined ? 'keep' : 'drain';
    }),
    problems: problems.filter(problem => typeof problem === 'string'),
  };
}

/** It is the last revision and not the highest, since a restore lowers it for good. */
function servedAt(
  side: Side,
  revision: number | undefined,
  last: LastServed | undefined,
): LastServed | undefined {
  if (revision !== undefined) return { side, revision };
  return side === last?.side ? last : undefined;
}

/** Adds the winning record or a conflict to the memory. */
function learn(memory: Memory, pair: PairView, isComplete: boolean): Memory {
  const { primary, record, conflict: text } = decidePrimary(pair, memory.namedPrimary);
  if (text !== undefined) {
    const epoch = Math.max(highestEpoch(pair), memory.conflict?.epoch ?? 0);
    return { ...memory, conflict: { text, epoch } };
  }
  const epoch = record?.epoch ?? 0;
  if (memory.conflict && !isComplete && epoch <= memory.conflict.epoch) return memory;
  if (primary && record && epoch > (memory.namedPrimary?.record.epoch ?? 0))
    return { ids: memory.ids, namedPrimary: { primary, record } };
  return { ...memory, conflict: undefined };
}

/** If a promoted cluster is erased, and becomes the standby again, no record says so. */
function describeReturn(readings: Readings, promoted: Side): string {
  const [standby, primary] = [readings[promoted], readings[otherSide(promoted)]];
  if (standby?.clusterId === undefined || primary?.clusterId === undefined) return '';
  const follows = (view: ClusterView, id: bigint): boolean =>
    view.follows.some(({ source, state }) => source === id && state === 'following');
  if (!follows(standby, primary.clusterId) || follows(primary, standby.clusterId)) return '';
  const command = confirmationCommand({ primary: primary.clusterId, standby: standby.clusterId });
  return `: if cluster ${primary.clusterId.toString(16)} is the primary again, run \`${command}\` on the service's host`;
}

function looksSwapped({ source, destination }: Readings): boolean {
  return source?.follows.some(each => each.source === destination?.clusterId) === true;
}

function highestEpoch(pair: PairView): number {
  return Math.max(0, ...SIDES.flatMap(side => pair[side].records.map(({ epoch }) => epoch)));
}

/**
 * A primary gets virtual members when a switchover begins. If it does not tell who leads it, the
 * proof of its role is that the other cluster still follows it.
 */
function standbyStateOf(pair: PairView, side: Side): Following['state'] | undefined {
  const isFollowed = standbyState(pair, otherSide(side)) === 'following';
  const follows = pair[side].follows.filter(
    ({ isAssumed, state }) => !(isFollowed && isAssumed && state === 'following'),
  );
  // Both lists of endpoints may lead to the same standby.
  if (pair.source.clusterId === pair.destination.clusterId) return follows[0]?.state;
  return standbyState({ ...pair, [side]: { ...pair[side], follows } }, side);
}

function describeStranger(memory: Memory, readings: Readings, side: Side): string | undefined {
  const found = readings[side]?.clusterId;
  if (found === undefined) return undefined;
  const text = `the ${side}'s endpoints lead to cluster ${found.toString(16)}, but this gateway's data directory knows cluster ${expectedId(memory, side)?.toString(16)} there`;
  const other = readings[otherSide(side)]?.clusterId ?? expectedId(memory, otherSide(side));
  if (side !== (memory.namedPrimary?.primary ?? 'source') || found === other) return text;
  const ifReturned = describeReturn(readings, side);
  if (ifReturned !== '') return text + ifReturned;
  return `${text}: if it is the restored primary, run \`${confirmationCommand({ primary: found, standby: other ?? 0n })}\` on the service's host, and otherwise correct the endpoints or --data-dir`;
}

/*
 * A failover can only estimate how far the old primary has got, but the gateway has seen it. A
 * watcher that resumes above the new primary's revision gets neither events nor an error, so the
 * gateway holds its clients instead. Pure.
 */

/**
 * Returns why the clients must wait, if they must. Only their first move after a failover can be
 * held: any other record is lossless or has been confirmed, and a cluster that the gateway already
 * serves is compared with nothing.
 *
 * @param revision the new primary's; undefined while it cannot be read
 */
function findRevisionHold(
  last: LastServed | undefined,
  named: NamedPrimary | undefined,
  revision: number | undefined,
): string | undefined {
  if (last === undefined || !named?.record.isFailover || named.primary === last.side)
    return undefined;
  if (revision !== undefined && revision >= last.revision) return undefined;
  const found =
    revision === undefined
      ? 'is not known to have reached that'
      : `is only at ${formatCount(revision)}`;
  return `it holds its clients, because it has seen revision ${formatCount(last.revision)} at the old primary, and the new one ${found}: ${describeRelease(named.record, ['revisions'])}`;
}
