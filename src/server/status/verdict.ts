import { actionOf, ERROR_CODES, isErrorCode, isOfSource } from '../../base/errors/error-codes.ts';
import type { Configuration } from '../../base/model/configuration.ts';
import { formatBytes, formatCount, formatEntries, formatSeconds } from '../../base/util/units.ts';
import { describeStep } from '../promotion/types.ts';
import { configurationIn, isConnected, isSilent } from './figures.ts';
import type { Phase } from './phase.ts';
import { describeStall } from './stall.ts';
import type { SnapshotProgress, Status, Verdict } from './status.ts';

/** A lag that nobody has to look at. */
const FINE_SECONDS = 5;
/** The threshold of the alert EtcdSyncerLagging. */
const BAD_SECONDS = 30;
/** Time to connect to both sides after replication starts. Until then a missing connection is no fault. */
const CONNECT_MS = 10_000;
const REPLICATION_PHASES: readonly Phase[] = ['catching-up', 'replicating', 'stalled'];
/** An error that came this long before its trouble was noticed may be the cause. */
const BEFORE_MS = 15_000;

type Side = NonNullable<Verdict['side']>;

/** A verdict from a single status, which can't tell since when it holds. */
interface Judgement extends Omit<Verdict, 'since'> {
  /** Identifies the trouble. The text can't, since its numbers change while the trouble lasts. */
  readonly kind: string;
  /** How long the trouble had lasted before it became visible. */
  readonly seconds?: number;
  /** Follows the action, also when the advice of an error replaces that. */
  readonly hint?: string;
}

/** Without endpoints, etcdctl would ask the cluster on this host, which is usually the standby. */
const CHECK_ETCD =
  '`etcdctl --endpoints=SOURCE endpoint status --cluster` shows the state of the source.';
const CHECK_ZOOKEEPER =
  'The command `srvr` at the client port of each ZooKeeper server shows whether it runs and leads.';
const FAILOVER_HINT =
  'If the source is lost for good, `etcd-syncer promote --accept-loss --dry-run` says whether the destination can take over.';

/** Says what is wrong in one sentence, since when, and what to do. Call `verdictOf` about once a second. */
export class VerdictWatch {
  #kind = '';
  #sinceMs = 0;
  /** Until then, replication that is catching up may still be connecting. */
  #connectingUntilMs: number | undefined;

  verdictOf(status: Status, nowMs: number): Verdict {
    const isConnecting = this.#isConnecting(status.phase, nowMs);
    const { kind, seconds = 0, hint, ...judged } = judge(status, isConnecting);
    const { side, code } = judged;
    if (kind !== this.#kind) {
      this.#kind = kind;
      this.#sinceMs = nowMs - seconds * 1_000;
    }
    if (judged.state === 'good') return judged;
    const needsCause = side !== undefined && code === undefined;
    const error = needsCause ? errorOf(status, side, this.#sinceMs - BEFORE_MS) : undefined;
    const verdict = { ...judged, ...error, since: new Date(this.#sinceMs).toISOString() };
    return hint === undefined ? verdict : { ...verdict, action: `${verdict.action} ${hint}` };
  }

  #isConnecting(phase: Phase, nowMs: number): boolean {
    if (this.#connectingUntilMs === undefined || !REPLICATION_PHASES.includes(phase)) {
      this.#connectingUntilMs = nowMs + CONNECT_MS;
    }
    if (phase === 'replicating') this.#connectingUntilMs = nowMs;
    return phase === 'catching-up' && nowMs < this.#connectingUntilMs;
  }
}

/** The newest error of that side which is no older than the trouble, with what the catalogue says of it. */
function errorOf(
  status: Status,
  side: Side,
  fromMs: number,
): Pick<Verdict, 'code' | 'action'> | undefined {
  const error = status.last_errors.findLast(
    ({ at, code }) => Date.parse(at) >= fromMs && isAbout(code, side),
  );
  if (error === undefined) return undefined;
  const { code } = error;
  return isErrorCode(code) ? { code, action: actionOf(code, configurationIn(status)) } : { code };
}

/** Returns true when an error may be the cause of trouble on that side. Certificate errors occur on all sides. */
function isAbout(code: string, side: Side): boolean {
  if (!isErrorCode(code)) return side === 'here';
  const { about } = ERROR_CODES[code];
  if (about === 'connection') return true;
  if (isOfSource(code)) return side === 'source';
  return side === (about === 'destination' ? 'destination' : 'here');
}

function judge(status: Status, isConnecting: boolean): Judgement {
  const { phase, lag } = status;
  if (phase === 'bootstrapping') return bootstrapping(status.bootstrap);
  if (phase === 'stopped') return STOPPED;
  if (phase === 'standby') return standby(status.ha);
  if (phase === 'promoted') return promoted(status.promotion);
  if (phase === 'promoting') return promoting(status.promotion);
  const fault = REPLICATION_PHASES.includes(phase) && !isConnecting ? faultOf(status) : undefined;
  if (fault !== undefined) return { ...fault, state: 'bad', detail: `${capital(behind(lag))}.` };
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

type Fault = Omit<Judgement, 'state' | 'detail'>;

/** Finds the most specific reason why changes do not reach the destination. */
function faultOf(status: Status): Fault | undefined {
  const { stall, destination, log_full: isFull = false } = status;
  const configuration = configurationIn(status);
  // With a full queue, etcd-syncer itself disconnects from ZooKeeper.
  const ofSource = isFull && configuration === 'zookeeper' ? undefined : sourceFault(status);
  if (ofSource !== undefined) return ofSource;
  if (isFull) return logFull(status, configuration);
  if (destination.blocked) return blocked(status);
  if (stall === undefined) return undefined;
  const action = ERROR_CODES.REPLICATION_STALLED.action;
  return { kind: 'stalled', ...stall, text: describeStall(stall), action };
}

function sourceFault(status: Status): Fault | undefined {
  const configuration = configurationIn(status);
  const action = configuration === 'zookeeper' ? CHECK_ZOOKEEPER : CHECK_ETCD;
  const advice = { side: 'source', action, hint: FAILOVER_HINT } as const;
  if (!isConnected(status)) {
    const text = 'No member of the source answers: new entries do not arrive';
    return { kind: 'no stream', text, ...advice };
  }
  if (!isSilent(status)) return undefined;
  const seconds = status.source.silent_seconds;
  const speaker = configuration === 'watch' ? 'The source' : "The source's leader";
  const text = `${speaker} was not heard for ${formatSeconds(seconds)}: new entries do not arrive`;
  return { kind: 'silent', seconds, text, ...advice };
}

function logFull(status: Status, configuration: Configuration): Fault {
  const isQueue = configuration === 'zookeeper';
  const code = isQueue ? 'ZOOKEEPER_LEFT' : 'LOG_FULL';
  const cause = status.destination.blocked ? blocked(status).text : 'The destination is behind';
  return {
    kind: 'log full',
    side: 'destination',
    text: `${cause}, and the ${isQueue ? 'queue in memory' : 'local log'} is full: new entries stay at the source`,
    code,
    action: actionOf(code, configuration),
  };
}

function blocked({ destination, replica }: Status): Fault {
  const fault = { kind: 'blocked', side: 'destination' } as const;
  if (replica === undefined) {
    return {
      ...fault,
      text: 'The destination takes no writes',
      action: `Check the destination: \`etcdctl --endpoints=${destination.endpoint || 'DESTINATION'} endpoint status --cluster\`. Replication continues by itself.`,
    };
  }
  const { members } = replica;
  const away = members.filter(({ state }) => state === 'away');
  return 2 * away.length >= members.length
    ? {
        ...fault,
        text: 'No majority of the standby is connected',
        action: `Start these members of the standby, or check that they reach --standby-listen-peer-urls: ${away.map(({ id }) => id).join(', ')}. Replication continues by itself.`,
      }
    : {
        ...fault,
        text: 'The standby has not elected etcd-syncer as its leader',
        action:
          'Wait for the election. If it does not end, check that no second etcd-syncer leads this standby.',
      };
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
  if (check !== undefined && check.differences > 0) {
    doubts.push({
      text: `the last check found ${formatCount(check.differences)} differences`,
      action: '`etcd-syncer check` lists them, and `--repair` mends them.',
    });
  }
  // This comes last because it is routine: with a root user on both sides, its password is always held.
  if (auth_held.length > 0) {
    doubts.push({
      text: `${auth_held.length} changes of users and roles are held`,
      action: '`etcd-syncer auth held` lists them, with what each needs.',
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
  seating: 'Connecting to the source',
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
