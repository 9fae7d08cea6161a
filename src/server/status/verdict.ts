import { ERROR_CODES, isErrorCode, isOfSource } from '../../base/errors/error-codes.ts';
import { formatBytes, formatCount, formatEntries, formatSeconds } from '../../base/util/units.ts';
import { describeStep } from '../promotion/types.ts';
import { describeStall } from './stall.ts';
import type { SnapshotProgress, Status, Verdict } from './status.ts';

/** A lag that nobody has to look at. */
const FINE_SECONDS = 5;
/** The threshold of the alert EtcdSyncerLagging. */
const BAD_SECONDS = 30;
/** Leaders send heartbeats several times a second. */
const SILENT_SECONDS = 10;
/** An error that came this long before its trouble was noticed may be the cause. */
const BEFORE_MS = 15_000;

type Side = NonNullable<Verdict['side']>;

/** A verdict from a single status, which can't tell since when it holds. */
interface Judgement extends Omit<Verdict, 'since' | 'code'> {
  /** Identifies the trouble. The text can't, since its numbers change while the trouble lasts. */
  readonly kind: string;
  /** How long the trouble had lasted before it became visible. */
  readonly seconds?: number;
}

/** Without endpoints etcdctl would ask the cluster next to which it is run: mostly the standby. */
const CUT_OVER =
  '`etcdctl --endpoints=SOURCE endpoint status --cluster` shows how the source is. Is it dead for good? `etcd-syncer promote --accept-loss --dry-run` says whether the destination can take over.';

/** Says what is wrong in one sentence, since when, and what to do. Call `verdictOf` about once a second. */
export class VerdictWatch {
  #kind = '';
  #sinceMs = 0;

  verdictOf(status: Status, nowMs: number): Verdict {
    const { kind, seconds = 0, ...judged } = judge(status);
    const { side } = judged;
    if (kind !== this.#kind) {
      this.#kind = kind;
      this.#sinceMs = nowMs - seconds * 1_000;
    }
    if (judged.state === 'good') return judged;
    const error = side === undefined ? undefined : errorOf(status, side, this.#sinceMs - BEFORE_MS);
    const since = new Date(this.#sinceMs).toISOString();
    return error === undefined ? { ...judged, since } : { ...judged, ...error, since };
  }
}

/** The newest error of that side which is no older than the trouble, with what the catalogue says of it. */
function errorOf(
  { last_errors }: Status,
  side: Side,
  fromMs: number,
): Pick<Verdict, 'code' | 'action'> | undefined {
  const error = last_errors.findLast(
    ({ at, code }) => Date.parse(at) >= fromMs && isAbout(code, side),
  );
  if (error === undefined) return undefined;
  const { code } = error;
  return isErrorCode(code) ? { code, action: ERROR_CODES[code].action } : { code };
}

/** Returns true when an error may be the cause of trouble on that side. Certificate errors occur on all sides. */
function isAbout(code: string, side: Side): boolean {
  if (!isErrorCode(code)) return side === 'here';
  const { about } = ERROR_CODES[code];
  if (about === 'connection') return true;
  if (isOfSource(code)) return side === 'source';
  return side === (about === 'destination' ? 'destination' : 'here');
}

function judge(status: Status): Judgement {
  const { phase, lag, source, destination, stall } = status;
  if (phase === 'bootstrapping') return bootstrapping(status.bootstrap);
  if (phase === 'stopped') return STOPPED;
  if (phase === 'standby') return standby(status.ha);
  if (phase === 'promoted') return promoted(status.promotion);
  if (phase === 'promoting') return promoting(status.promotion);
  if (phase === 'catching-up' && status.replica?.members.some(awaitsDatabase)) {
    const sending = status.replica.members.find(({ snapshot }) => snapshot !== undefined);
    const detail = sending?.snapshot
      ? `Member ${sending.id}: ${describeSnapshot(sending.snapshot)}.`
      : '';
    return { kind: 'database', state: 'warning', text: SEEDING, detail, side: 'destination' };
  }
  if (phase !== 'replicating' && phase !== 'stalled') {
    return { kind: phase, state: 'warning', text: PHASE_TEXT[phase], detail: '', side: 'source' };
  }
  // A silent source and a blocked destination have more specific advice below.
  if (stall !== undefined && source.silent_seconds <= SILENT_SECONDS && !destination.blocked) {
    return {
      kind: 'stalled',
      ...stall,
      state: 'bad',
      text: describeStall(stall),
      detail: `${capital(behind(lag))}.`,
      action: ERROR_CODES.REPLICATION_STALLED.action,
    };
  }
  if (!source.peers.some(peer => peer.msgappStream)) {
    return {
      kind: 'no stream',
      side: 'source',
      state: 'bad',
      text: 'No member of the source answers: new entries do not arrive',
      detail: `${capital(behind(lag))}.`,
      action: CUT_OVER,
    };
  }
  if (source.silent_seconds > Math.max(SILENT_SECONDS, 2 * (source.heartbeat_seconds ?? 0))) {
    return {
      kind: 'silent',
      seconds: source.silent_seconds,
      side: 'source',
      state: 'bad',
      text: `The source's leader was not heard for ${formatSeconds(source.silent_seconds)}: new entries do not arrive`,
      detail: `${capital(behind(lag))}.`,
      action: CUT_OVER,
    };
  }
  if (destination.blocked) {
    return {
      kind: 'blocked',
      side: 'destination',
      state: 'bad',
      text: 'The destination takes no writes',
      detail: `${capital(behind(lag))}.`,
      action: `Look at the destination: \`etcdctl --endpoints=${destination.endpoint || 'DESTINATION'} endpoint status --cluster\`. Replication goes on by itself.`,
    };
  }
  if (lag.seconds > FINE_SECONDS) {
    return {
      kind: 'lag',
      seconds: lag.seconds,
      side: 'destination',
      state: lag.seconds > BAD_SECONDS ? 'bad' : 'warning',
      text: `The destination is ${formatSeconds(lag.seconds)} behind the source`,
      detail: `${formatEntries(lag.entries)} ${lag.entries === 1 ? 'waits' : 'wait'}, ${formatBytes(lag.bytes)}.`,
      action: 'Wait if it is catching up. Else: EtcdSyncerLagging in docs/runbooks.md.',
    };
  }
  return following(status);
}

/** Judges a replication whose entries arrive in time, listing any remaining problems. */
function following(status: Status): Judgement {
  const { lag, destination, auth_held, check, v2_keys, replica } = status;
  const doubts: { readonly text: string; readonly action: string }[] = [];
  if (!destination.consistent) {
    doubts.push({ text: 'a source transaction is only partly there', action: 'Wait a moment.' });
  }
  const absent = replica?.members.find(({ state }) => state !== 'following');
  if (absent !== undefined) {
    doubts.push({
      text: `member ${absent.id} of the standby is ${absent.state}`,
      action: 'Start it if it is away; it gets what it lacks by itself.',
    });
  }
  if (auth_held.length > 0) {
    doubts.push({
      text: `${auth_held.length} changes of users and roles are held`,
      action: '`etcd-syncer auth held` lists them, with what each needs.',
    });
  }
  if (check !== undefined && check.differences > 0) {
    doubts.push({
      text: `the last check found ${formatCount(check.differences)} differences`,
      action: '`etcd-syncer check` lists them, and `--repair` mends them.',
    });
  }
  const { revision_state = 'high' } = destination;
  const notes = [
    ...(v2_keys === undefined ? [] : ['Keys of the v2 API are not replicated.']),
    ...(status.zookeeper?.digest_differs === true ? [DIGEST_DIFFERS] : []),
    ...(revision_state === 'high' ? [] : [LOW_REVISION]),
  ];
  const [first, ...others] = doubts;
  const detail = [
    `${capital(behind(lag))}.`,
    ...others.map(({ text }) => `${capital(text)}.`),
    ...notes,
  ].join(' ');
  return first === undefined
    ? { kind: 'fine', state: 'good', text: 'The destination follows the source', detail }
    : {
        kind: first.action,
        state: 'warning',
        text: `It follows, but ${first.text}`,
        detail,
        action: first.action,
      };
}

export function describeSnapshot({
  sent_bytes,
  total_bytes,
  seconds_left,
}: SnapshotProgress): string {
  return `${formatBytes(sent_bytes)} of ${formatBytes(total_bytes)} sent, ${formatSeconds(seconds_left)} left`;
}

function awaitsDatabase({ state }: { readonly state: string }): boolean {
  return state === 'behind' || state === 'installing';
}

/** A process that still answers in this phase waits for an operator after an error at the source. */
const STOPPED: Judgement = {
  kind: 'stopped',
  side: 'source',
  state: 'bad',
  text: 'Replication has stopped',
  detail: '',
};

const SEEDING = 'A database of the source is being brought to the members of the standby';

const DIGEST_DIFFERS =
  "The leader's digest differs, so the copy is not proven: `etcd-syncer explain ZOOKEEPER_DIGEST_MISMATCH`.";

const LOW_REVISION =
  'Its revision is low for clients that keep revisions, as Kubernetes: `etcd-syncer explain DEST_REVISION_LOW`.';

const PHASE_TEXT = {
  starting: 'Starting',
  seating: 'Looking for our seat in the source',
  'catching-up': 'Catching up with the source',
  draining: 'Stopping: what is under way is being confirmed',
} as const;

function bootstrapping(progress: Status['bootstrap']): Judgement {
  const text = 'A snapshot of the source is being brought to the destination';
  const judged = { kind: 'snapshot', state: 'warning', text } as const;
  if (progress === undefined) return { ...judged, detail: '' };
  const { step, done, total, writes } = progress;
  const share =
    total > 0 ? ` of ${formatCount(total)} (${Math.floor((100 * done) / total)} %)` : '';
  const counts = `${capital(step)} ${formatCount(done)}${share}`;
  return { ...judged, detail: `${counts}, ${formatCount(writes)} writes so far.` };
}

function standby(ha: Status['ha']): Judgement {
  const writer = ha?.writer;
  if (writer === undefined) {
    const halted = ha?.halted;
    return {
      kind: 'nobody writes',
      side: 'destination',
      state: 'bad',
      text: 'Nobody writes to the destination',
      detail: halted ?? 'This replica tries to.',
    };
  }
  const detail = `${writer.name} replicates: ${writer.url}.`;
  return ha?.standby?.warm === true
    ? {
        kind: 'stands by',
        state: 'good',
        text: 'This replica stands by',
        detail: `${detail} This one takes over when that is gone.`,
      }
    : {
        kind: 'cold',
        side: 'here',
        state: 'warning',
        text: 'This replica does not follow the writer yet',
        detail,
      };
}

function promoting(promotion: Status['promotion']): Judgement {
  const { step = 'asking the source', progress } = promotion ?? {};
  const far = progress === undefined ? '' : `: ${describeStep(progress)}`;
  const text = 'Cutting over to the destination: clients must not come yet';
  return {
    kind: 'promoting',
    state: 'warning',
    text,
    detail: `${capital(step)}${far}.`,
    side: 'source',
  };
}

/** A process that was started to replicate may have met the mark of a promotion of long ago. */
function promoted(promotion: Status['promotion']): Judgement {
  if (promotion?.promoted_before === true && promotion.step === 'done') {
    return {
      kind: 'promoted before',
      state: 'warning',
      text: 'The destination was promoted before: nothing is replicated',
      detail: '',
      action: ERROR_CODES.DEST_PROMOTED.action,
    };
  }
  const isSettling = promotion?.step === 'settling leases';
  return {
    kind: 'promoted',
    state: 'good',
    text: 'The destination has taken over: clients may come',
    detail: 'Replication has ended for good.',
    action: isSettling
      ? 'Leave etcd-syncer running until the leases are settled.'
      : 'Stop etcd-syncer, and keep it from starting again.',
  };
}

function behind({ entries, seconds }: Status['lag']): string {
  if (entries === 0) return 'all that the source is known to have committed is at the destination';
  return `${formatEntries(entries)} ${entries === 1 ? 'is' : 'are'} on the way, the oldest for ${formatSeconds(seconds)}`;
}

function capital(words: string): string {
  return words.charAt(0).toUpperCase() + words.slice(1);
}
