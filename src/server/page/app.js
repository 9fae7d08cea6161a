import { Chart } from './chart.js';
import { ago, bytes, count, entriesWord, exact, seconds, secondsParts } from './format.js';

const STATUS_MS = 2_000;
/** While nobody looks at the page its title is still seen. */
const HIDDEN_MS = 30_000;
const HISTORY_MS = 5_000;
const TIMEOUT_MS = 5_000;
const HOUR = 3_600;
const SHOWN_ERRORS = 10;

/** @typedef {import('../status/status.ts').Status} Status */
/** @typedef {import('../status/status.ts').Figure} Figure */
/** @typedef {import('../status/history.ts').HistoryAnswer} HistoryAnswer */

const perSecond =
  (/** @type {(value: number) => string} */ format) => (/** @type {number} */ value) =>
    `${format(value)}/s`;

const charts = [
  new Chart(byId('chart-lag'), {
    title: 'Lag',
    series: [{ name: 'lag_seconds', label: 'behind' }],
    format: seconds,
    units: [1, 60, 3_600, 86_400],
  }),
  new Chart(byId('chart-entries'), {
    title: 'Entries confirmed',
    series: [{ name: 'entries_per_second', label: 'entries' }],
    format: perSecond(count),
    // Less would have ticks between whole numbers.
    least: 4,
  }),
  new Chart(byId('chart-bytes'), {
    title: 'Bytes',
    series: [
      { name: 'received_bytes_per_second', label: 'received' },
      { name: 'bytes_per_second', label: 'sent on' },
    ],
    format: perSecond(bytes),
    units: [1, 1024, 1024 ** 2, 1024 ** 3, 1024 ** 4],
    least: 4 * 1024,
  }),
];

/** @type {import('./chart.js').Point[]} */
let points = [];
let answeredMs = Date.now();
/** What the last answer said. */
let answered = '';

void repeat(showStatus, STATUS_MS);
void repeat(showHistory, HISTORY_MS);
document.addEventListener('visibilitychange', () => {
  if (!document.hidden) void showStatus();
});

/**
 * @param {() => Promise<void>} work
 * @param {number} everyMs
 */
async function repeat(work, everyMs) {
  for (;;) {
    await work();
    const pauseMs = document.hidden ? HIDDEN_MS : everyMs;
    await new Promise(resolve => setTimeout(resolve, pauseMs));
  }
}

async function showStatus() {
  try {
    const status = /** @type {Status} */ (await ask('/status'));
    delete document.body.dataset.stale;
    render(status);
    answeredMs = Date.now();
    answered = status.verdict?.text ?? status.phase;
  } catch (error) {
    document.body.dataset.stale = '';
    const last = answered === '' ? '' : `, all below is from then: “${answered}”`;
    // A TypeError is the browser's word for a connection that did not come about.
    const reason =
      error instanceof TypeError ? '' : ` ${error instanceof Error ? error.message : error}`;
    showVerdict({
      state: 'bad',
      text: 'etcd-syncer does not answer',
      detail: `Its last answer came at ${timeOf(answeredMs)}${last}.${reason}`,
      action:
        'Does the process run, and the tunnel to it, if there is one? `systemctl status etcd-syncer`, or `kubectl get pods`. The last line of its log has a code.',
    });
    put('phase', 'no answer');
  }
}

async function showHistory() {
  try {
    const since = points.at(-1)?.at ?? 0;
    const answer = /** @type {HistoryAnswer} */ (await ask(`/v1/history?since=${since}`));
    const fresh = answer.points;
    const end = Math.max(fresh.at(-1)?.at ?? since, Date.now() / 1_000);
    points = [...points, ...fresh].filter(({ at }) => at > end - HOUR);
    for (const chart of charts) chart.draw(points, end, answer.interval_seconds);
  } catch {
    // The verdict says that nobody answers.
  }
}

/** @param {string} path */
async function ask(path) {
  const response = await fetch(path, { signal: AbortSignal.timeout(TIMEOUT_MS) });
  if (!response.ok) throw new Error(`HTTP ${response.status}`);
  return await response.json();
}

/** @param {Status} status */
function render(status) {
  const { source, destination } = status;
  const verdict = status.verdict ?? { state: 'warning', text: status.phase, detail: '' };
  showVerdict(verdict);
  // "replicating" would be read as all well.
  put('phase', verdict.state === 'bad' ? 'trouble' : status.phase);
  document.body.dataset.phase = status.phase;
  const from = source.kind === 'zookeeper' ? 'ZooKeeper' : `cluster ${source.cluster_id}`;
  put('route', source.cluster_id === '0' ? '' : `${from} → ${destination.endpoint}`);
  renderTiles(status, verdict);
  renderPositions(status);
  renderSource(status);
  renderDestination(status);
  renderLists(status);
  put('about', `version ${status.version}, up ${seconds(status.uptime_seconds)}`);
}

/**
 * Returns false for a field that holds a placeholder.
 * @param {Status} status
 * @param {Figure} name
 */
function has({ unavailable = [] }, name) {
  return !unavailable.includes(name);
}

/**
 * @param {Status} status
 * @param {import('../status/status.ts').Verdict} verdict
 */
function renderTiles(status, verdict) {
  const { lag, positions, throughput } = status;
  if (!has(status, 'lag')) {
    for (const id of ['lag-seconds', 'lag-entries', 'rate-entries', 'confirmed'])
      figure(id, '–', '');
    for (const id of ['lag-about', 'lag-bytes', 'rate-bytes', 'revision'])
      put(id, 'not replicating');
    return;
  }
  // Nothing waits of what came; what did not come is not known.
  const isUnheard = verdict.state === 'bad' && verdict.side === 'source' && lag.entries === 0;
  if (isUnheard) figure('lag-seconds', 'unknown', '');
  else figure('lag-seconds', ...secondsParts(lag.seconds));
  put(
    'lag-about',
    isUnheard ? 'nothing is heard of the source' : 'age of the oldest entry that waits',
  );
  figure('lag-entries', count(lag.entries), entriesWord(lag.entries));
  put('lag-bytes', bytes(lag.bytes));
  figure('rate-entries', count(throughput.entries_per_second), 'entries/s');
  put('rate-bytes', `${bytes(throughput.bytes_per_second)}/s, over ten seconds`);
  figure('confirmed', exact(positions.confirmed), '');
  // Replica mode polls the revision, so the standby may be past it.
  const orLater = status.mode === 'replica' ? ' or later' : '';
  const revision = `source revision ${exact(positions.source_revision)}${orLater}`;
  const unit = status.source.kind === 'zookeeper' ? 'zxid' : 'source revision not known';
  put('revision', has(status, 'positions.source_revision') ? revision : unit);
}

/** @param {import('../status/status.ts').Verdict} verdict */
function showVerdict({ state, text, detail, since, code, action }) {
  byId('verdict').dataset.state = state;
  byId('phase').dataset.state = state;
  put('verdict-text', text);
  const began = since === undefined ? '' : `Since ${timeOf(Date.parse(since))}.`;
  say('verdict-detail', [began, detail, code ?? ''].filter(words => words !== '').join(' '));
  say('verdict-action', action === undefined ? '' : `What to do: ${action}`);
  document.title = `${state === 'good' ? '' : '! '}${text} · etcd-syncer`;
}

/**
 * The time of day, with the date when that was another one.
 * @param {number} ms
 */
function timeOf(ms) {
  const time = new Date(ms);
  const isToday = time.toDateString() === new Date().toDateString();
  return isToday ? time.toLocaleTimeString() : time.toLocaleString();
}

/** @param {Status} status */
function renderPositions(status) {
  const { received, committed, durable, resolved, confirmed, checkpoint } = status.positions;
  /** @type {[keyof Status['positions'], string, number, number][]} name, meaning, index, what it is to reach */
  const rows = [
    ['received', 'read from the source', received, received],
    ['committed', "by the source's quorum", committed, committed],
    ['durable', 'on our disk', durable, received],
    ['resolved', 'outcome known', resolved, committed],
    ['confirmed', 'at destination', confirmed, committed],
    ['checkpoint', 'kept there', checkpoint, 0],
  ];
  byId('positions').replaceChildren(
    ...rows
      .filter(([name]) => has(status, `positions.${name}`))
      .map(([name, meaning, index, goal]) => {
        const label = node('span', '', name, node('small', '', meaning));
        // The difference of two zxids is no count when their epochs differ.
        const isCount =
          Math.floor(goal / 2 ** 32) === Math.floor(index / 2 ** 32) ||
          status.source.kind !== 'zookeeper';
        const behind =
          goal > index && isCount ? node('small', 'behind', `−${count(goal - index)}`) : '';
        return node('li', '', label, node('span', '', exact(index), behind));
      }),
  );
}

/** @param {Status} status */
function renderSource(status) {
  const { source, phase } = status;
  list('source', sourceRows(status));
  const hasLearner = source.kind === 'raft';
  const isLeft = phase === 'promoted';
  byId('peers').replaceChildren(
    ...source.peers.map(peer => {
      const isUp = hasLearner ? peer.msgappStream || peer.messageStream : source.connected;
      const facts = hasLearner
        ? memberFacts(peer, source.leader)
        : connectionFacts(peer, isUp === true);
      const item = node(
        'li',
        '',
        peer.url,
        node('small', '', isLeft && !isUp ? 'no longer needed' : facts),
      );
      if (isUp || !isLeft) item.dataset.state = isUp ? 'good' : 'bad';
      return item;
    }),
  );
}

/**
 * @param {Status['source']['peers'][number]} peer
 * @param {string} leader
 */
function memberFacts({ id, version, msgappStream, messageStream, lastError }, leader) {
  if (msgappStream || messageStream) {
    return `${id}${id === leader ? ', leads' : ''}, ${version ?? 'version unknown'}, streams up`;
  }
  // The error begins with the URL that is shown above it.
  return `${id}, down: ${lastError?.replace(/^https?:\S+: /, '') ?? 'not dialed yet'}`;
}

/**
 * @param {Status['source']['peers'][number]} server
 * @param {boolean} isConnected
 */
function connectionFacts({ version }, isConnected) {
  return `${version === undefined ? '' : `${version}, `}${isConnected ? '' : 'not '}connected`;
}

/**
 * @param {Status} status
 * @returns {[string, string][]}
 */
function sourceRows({ source, watch, zookeeper }) {
  if (source.cluster_id === '0') return [['connection', 'none']];
  if (zookeeper !== undefined) {
    const { way, nodes, sessions, digests_equal, closed_nodes } = zookeeper;
    const isObserver = way === 'observer';
    return [
      ['followed as', `ZooKeeper's ${way}`],
      ['connection', source.connected ? 'up' : 'none'],
      ['nodes', exact(nodes)],
      ['sessions', exact(sessions)],
      ['digests equal', isObserver ? exact(digests_equal) : 'clients see none'],
      ['ACLs, not replicated', isObserver ? exact(closed_nodes) : 'not counted'],
    ];
  }
  if (watch !== undefined) {
    return [
      ['cluster', source.cluster_id],
      ['followed by', 'a watch'],
      ['comparisons of all keys', exact(watch.comparisons)],
      ['leases', watch.all_leases ? 'all' : 'only those with keys'],
      ['users and roles', watch.auth ? 'read' : 'not readable'],
    ];
  }
  return [
    ['cluster', source.cluster_id],
    ['our seat', source.member_id],
    ['leader', source.leader === '0' ? 'none known' : source.leader],
    ['term', exact(source.term)],
  ];
}

/**
 * @param {NonNullable<Status['replica']>} replica
 * @returns {[string, string][]}
 */
function memberRows({ members, compared_at, last_direct_write_at: written }) {
  const writtenSeconds = (Date.now() - Date.parse(written ?? '')) / 1_000;
  const agoSeconds = (Date.now() - Date.parse(compared_at ?? '')) / 1_000;
  return [
    ['mode', 'replica'],
    ['hashes equal', compared_at === undefined ? 'not compared yet' : ago(agoSeconds)],
    ['last direct write', written === undefined ? 'none seen' : ago(writtenSeconds)],
    ...members.map(({ id, state, snapshot }) => {
      const sent =
        snapshot &&
        `${bytes(snapshot.sent_bytes)} of ${bytes(snapshot.total_bytes)}, ${snapshot.seconds_left} s left`;
      return /** @type {[string, string]} */ ([id, sent ?? state]);
    }),
  ];
}

/** @param {Status} status */
function renderDestination(status) {
  const { phase, destination, check, ha, publish, replica } = status;
  /** @type {(name: Figure, label: string, value: string) => [string, string][]} */
  const row = (name, label, value) => (has(status, name) ? [[label, value]] : []);
  const log = row(
    'log_bytes',
    status.source.kind === 'zookeeper' ? 'queue in memory' : 'local log',
    `${bytes(status.log_bytes)}${status.log_full ? ', full' : ''}`,
  );
  if (replica !== undefined) {
    const leases = row('destination.leases', 'leases', exact(destination.leases));
    list('destination', [...memberRows(replica), ...leases, ...log]);
    return;
  }
  if (phase === 'standby') {
    list('destination', writerRows(ha));
    return;
  }
  const endpoint = node('span', 'at', destination.endpoint || 'none yet');
  if (destination.endpoint !== '') endpoint.dataset.state = destination.blocked ? 'bad' : 'good';
  list('destination', [
    ['endpoint', endpoint],
    ...writerRows(ha),
    ...row('destination.leases', 'leases kept alive', exact(destination.leases)),
    ...row('destination.batches', 'transactions', exact(destination.batches)),
    ...row('destination.operations', 'operations in them', exact(destination.operations)),
    ...row('destination.retries', 'retries', exact(destination.retries)),
    ...row('destination.guard_failures', 'guard failures', exact(destination.guard_failures)),
    ...log,
    ...checkRows(check),
    .../** @type {[string, string][]} */ (publish === undefined ? [] : [['name', publish.state]]),
  ]);
}

/**
 * @param {Status['ha']} ha
 * @returns {[string, string | Node][]}
 */
function writerRows(ha) {
  if (ha === undefined) return [];
  const writer = ha.writer === undefined ? 'nobody, as far as is known' : linkTo(ha.writer);
  return [
    ['this replica', `${ha.replica}, ${ha.role}`],
    ['writer', writer],
    .../** @type {[string, string][]} */ (
      ha.standby === undefined
        ? []
        : [['behind it', `${count(ha.standby.lag_entries)} ${entriesWord(ha.standby.lag_entries)}`]]
    ),
  ];
}

/**
 * @param {Status['check']} check
 * @returns {[string, string][]}
 */
function checkRows(check) {
  if (check === undefined) return [['last check', 'none yet']];
  const found = check.differences === 0 ? 'nothing' : `${exact(check.differences)} differences`;
  return [
    ['last check', ago((Date.now() - Date.parse(check.at)) / 1_000)],
    ['it found', `${found} in ${count(check.keys)} keys`],
  ];
}

/** @param {Status} status */
function renderLists({ last_errors, auth_held }) {
  const errors = last_errors.slice(-SHOWN_ERRORS).toReversed();
  byId('errors').replaceChildren(
    ...errors.map(error => line(error.at, error.code, error.message, 'bad')),
    ...(errors.length === 0 ? [node('li', 'none', 'None.')] : []),
  );
  byId('held-panel').hidden = auth_held.length === 0;
  byId('held').replaceChildren(
    ...auth_held.map(held =>
      line(held.since, held.code, `${held.subject}: ${held.what}`, 'warning'),
    ),
  );
}

/**
 * @param {string} at
 * @param {string} code
 * @param {string} words
 * @param {string} state
 */
function line(at, code, words, state) {
  const time = /** @type {HTMLTimeElement} */ (node('time', '', new Date(at).toLocaleString()));
  time.dateTime = at;
  const name = node('code', '', code);
  name.title = `etcd-syncer explain ${code}`;
  const item = node('li', '', time, name, node('span', 'text', words));
  item.dataset.state = state;
  return item;
}

/**
 * @param {string} id
 * @param {[string, string | Node][]} rows
 */
function list(id, rows) {
  byId(id).replaceChildren(
    ...rows.flatMap(([name, value]) => [node('dt', '', name), node('dd', '', value)]),
  );
}

/**
 * @param {string} id
 * @param {string} value
 * @param {string} unit
 */
function figure(id, value, unit) {
  byId(id).replaceChildren(value, ...(unit === '' ? [] : [node('small', '', unit)]));
}

/**
 * @param {string} id
 * @param {string} words
 */
function put(id, words) {
  const target = byId(id);
  // What has not changed is not read out again.
  if (target.textContent !== words) target.textContent = words;
}

/**
 * Words in which `...` is code.
 * @param {string} id
 * @param {string} words
 */
function say(id, words) {
  const parts = words.split('`');
  if (byId(id).textContent === parts.join('')) return;
  byId(id).replaceChildren(
    ...parts.map((part, i) => (i % 2 === 1 ? node('code', '', part) : part)),
  );
}

/**
 * The page of another replica.
 * @param {{ readonly name: string, readonly url: string }} replica
 */
function linkTo({ name, url }) {
  if (!/^https?:/.test(url)) return name;
  const link = /** @type {HTMLAnchorElement} */ (node('a', '', name));
  link.href = url;
  return link;
}

/**
 * An element. What comes from elsewhere only ever becomes text.
 * @param {string} name
 * @param {string} className
 * @param {...(string | Node)} content
 */
function node(name, className, ...content) {
  const made = document.createElement(name);
  if (className !== '') made.className = className;
  made.append(...content);
  return made;
}

/** @param {string} id */
function byId(id) {
  return /** @type {HTMLElement} */ (document.getElementById(id));
}
