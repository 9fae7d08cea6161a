import { Chart } from './chart.js';
import { renderDetails, renderRestorable } from './details.js';
import { byId, node, rich, setRichText, setText } from './dom.js';
import { bytes, count, seconds, timeOf } from './format.js';
import { renderArchive, renderNoResponse, renderOverview, renderTasks } from './overview.js';

/*
 * The script of the status page. It polls /status and /v1/history and renders them;
 * status/status.ts explains their fields. The server words the answers and the verdict, so that the
 * page agrees with `etcd-syncer status`.
 */

const STATUS_MS = 2_000;
/** A hidden tab still polls, more slowly, because its title shows the verdict. */
const HIDDEN_MS = 30_000;
const HISTORY_MS = 5_000;
const TIMEOUT_MS = 5_000;
const HOUR = 3_600;
const SHOWN_ERRORS = 10;

/** @typedef {import('./overview.js').Status} Status */
/** @typedef {import('./overview.js').ArchiveStatus} ArchiveStatus */
/** @typedef {import('../status/history.ts').HistoryResponse} HistoryResponse */

const perSecond =
  (/** @type {(value: number) => string} */ format) => (/** @type {number} */ value) =>
    `${format(value)}/s`;

const lagChart = new Chart(byId('chart-lag'), {
  title: 'Lag',
  series: [{ name: 'lag_seconds', label: 'behind' }],
  isUnknown: point => point.lag_unknown === true,
  format: seconds,
  units: [1, 60, 3_600, 86_400],
  // A smaller range would put ticks between whole milliseconds.
  least: 0.004,
});
const trafficCharts = [
  new Chart(byId('chart-entries'), {
    title: 'Entries confirmed',
    series: [{ name: 'entries_per_second', label: 'entries' }],
    format: perSecond(count),
    // A smaller range would put ticks between whole numbers.
    least: 4,
  }),
  new Chart(byId('chart-bytes'), {
    title: 'Bytes',
    series: [
      { name: 'received_bytes_per_second', label: 'received' },
      { name: 'bytes_per_second', label: 'sent' },
    ],
    format: perSecond(bytes),
    units: [1, 1024, 1024 ** 2, 1024 ** 3, 1024 ** 4],
    least: 4 * 1024,
  }),
];

/** @type {import('./chart.js').Point[]} */
let points = [];
let intervalSeconds = HISTORY_MS / 1_000;
/** @type {Status | undefined} Absent while the process is not responding. */
let current;
let lastResponseMs = Date.now();
/** The verdict from the last successful poll. */
let lastVerdict = '';
/** Empty for an installation without a name. */
let serviceName = '';

// The first status tells whether this service has a history to chart.
void showStatus().then(() => {
  void repeat(showStatus, STATUS_MS);
  void repeat(showHistory, HISTORY_MS);
});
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
    const status = /** @type {Status | ArchiveStatus} */ (await fetchJson('/status?fresh&summary'));
    delete document.body.dataset.stale;
    render(status);
    lastResponseMs = Date.now();
    lastVerdict = status.verdict.text;
  } catch (error) {
    current = undefined;
    document.body.dataset.stale = '';
    const last =
      lastVerdict === '' ? '' : `. The figures are from then, when the status was “${lastVerdict}”`;
    // fetch throws a TypeError if the connection fails, and its message adds nothing.
    const reason =
      error instanceof TypeError ? '' : ` ${error instanceof Error ? error.message : error}`;
    showVerdict({
      state: 'bad',
      text: 'etcd-syncer is not responding',
      detail: `Last response at ${timeOf(lastResponseMs)}${last}.${reason}`,
      action:
        'Check that the process is running (`systemctl status "etcd-syncer*"` or `kubectl get pods`), and any tunnel to it. If it has exited, the last line of its log has the error code.',
    });
    renderNoResponse();
    setText('phase', 'no response');
  }
}

async function showHistory() {
  if (document.body.dataset.mode === 'archive') return;
  try {
    const since = points.at(-1)?.at ?? 0;
    const answer = /** @type {HistoryResponse} */ (await fetchJson(`/v1/history?since=${since}`));
    points = [...points, ...answer.points];
    intervalSeconds = answer.interval_seconds;
    drawCharts();
  } catch {
    // `showStatus` already reports that the process is not responding.
  }
}

/** The history is seconds old, so the lag chart ends with the lag that the rest of the page shows. */
function drawCharts() {
  const end = Math.max(points.at(-1)?.at ?? 0, Date.now() / 1_000);
  points = points.filter(({ at }) => at > end - HOUR);
  for (const chart of trafficCharts) chart.draw(points, end, intervalSeconds);
  lagChart.draw([...points, ...presentPoint(end)], end, intervalSeconds);
}

/**
 * @param {number} at
 * @returns {import('./chart.js').Point[]}
 */
function presentPoint(at) {
  if (current === undefined) return [];
  const { lag, throughput, overview } = current;
  const figures = { lag_entries: lag.entries, lag_bytes: lag.bytes, lag_seconds: lag.seconds };
  const isKnown = overview.link.lag_seconds !== undefined;
  return [{ at, ...throughput, ...figures, ...(isKnown ? {} : { lag_unknown: true }) }];
}

/** @param {string} path */
async function fetchJson(path) {
  const response = await fetch(path, { signal: AbortSignal.timeout(TIMEOUT_MS) });
  if (!response.ok) throw new Error(`HTTP ${response.status}`);
  return await response.json();
}

/** @param {Status | ArchiveStatus} status */
function render(status) {
  serviceName = status.name ?? '';
  setText('name', serviceName);
  Object.assign(document.body.dataset, { mode: status.mode, phase: status.phase });
  if (status.mode === 'archive') {
    showVerdict(status.summary.verdict);
    const { connected, cluster_id, kind } = status.source;
    setText('phase', connected ? 'recording' : 'not connected');
    const way = kind === 'raft' ? 'as a raft learner' : 'through a watch';
    setText('instance', cluster_id ? `reads cluster ${cluster_id} ${way}` : '');
  } else renderPair(status);
  renderArchive(status);
  renderTasks(status);
  renderRestorable(status);
  renderErrors(status);
  setText('about', `version ${status.version}, up ${seconds(status.uptime_seconds)}`);
}

/** @param {Status} status */
function renderPair(status) {
  current = status;
  showVerdict(status.summary.verdict, status.summary.background);
  setText('phase', status.overview.activity);
  setText('instance', status.ha ? `instance ${status.ha.replica}` : '');
  renderOverview(status);
  renderDetails(status);
  renderHeld(status);
  drawCharts();
}

/** @param {import('../../status/assessment.ts').Verdict} verdict */
function showVerdict({ state, text, detail, since, action }, background = '') {
  byId('verdict').dataset.state = state;
  byId('phase').dataset.state = state;
  setRichText('verdict-text', text);
  const began = since === undefined ? '' : `Since ${since}.`;
  setRichText('verdict-detail', `${began} ${detail}`.trim());
  setRichText(
    'verdict-action',
    action === undefined ? '' : `What to do: ${action} ${background}`.trim(),
  );
  // A narrow tab shows only the beginning.
  document.title = `${state === 'good' ? '' : '! '}${serviceName && `${serviceName}: `}${text} · etcd-syncer`;
}

/** @param {Pick<Status, 'last_errors'>} status */
function renderErrors({ last_errors }) {
  const errors = last_errors.slice(-SHOWN_ERRORS).toReversed();
  byId('errors-panel').hidden = errors.length === 0;
  byId('errors').replaceChildren(
    ...errors.map(({ at, code, message, resolved }) =>
      resolved
        ? eventItem(at, code, `Resolved: ${message}`, 'resolved')
        : eventItem(at, code, message, 'bad'),
    ),
  );
}

/** @param {Status} status */
function renderHeld({ auth_held }) {
  byId('held-panel').hidden = auth_held.length === 0;
  byId('held').replaceChildren(
    ...auth_held.map(held =>
      eventItem(held.since, held.code, `${held.subject}: ${held.what}`, 'warning'),
    ),
  );
}

/**
 * @param {string} at
 * @param {string} code
 * @param {string} words
 * @param {string} state
 */
function eventItem(at, code, words, state) {
  const name = node('code', '', code);
  name.title = `etcd-syncer explain ${code}`;
  const item = node('li', '', ...rich(at), name, node('span', 'text', ...rich(words)));
  item.dataset.state = state;
  return item;
}
