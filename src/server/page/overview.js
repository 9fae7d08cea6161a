import { byId, node, rich, setChildren, setRichText } from './dom.js';
import { seconds } from './format.js';

/* Draws the three answers, both clusters with the link between them, and the conditions. */

/** @typedef {import('../status/status.ts').AssessedStatus & { summary: Summary }} Status */
/** @typedef {import('../status/archive-service.ts').ArchiveServiceStatus & { summary: Pick<Summary, 'verdict' | 'archive'> }} ArchiveStatus */
/** @typedef {import('../status/overview/types.ts').Summary} Summary */
/** @typedef {import('../status/overview/types.ts').Overview} Overview */

const MEMBER_STATES = { up: 'good', 'catching up': 'warning', down: 'bad', unknown: 'unknown' };
const LINK_STATES = {
  flowing: 'good',
  lagging: 'warning',
  paused: 'warning',
  broken: 'bad',
  ended: 'unknown',
  unknown: 'unknown',
};
const CONDITIONS = {
  met: { state: 'good', mark: '✓' },
  unmet: { state: 'bad', mark: '✗' },
  unknown: { state: 'warning', mark: '?' },
};

/** @param {Status} status */
export function renderOverview({ overview, summary }) {
  const { restarts } = summary;
  byId('restarts-panel').hidden = restarts.length === 0;
  setChildren('restarts', restarts.map(restartItem));
  const { copiers = [] } = overview;
  byId('copiers-panel').hidden = copiers.length === 0;
  setChildren(
    'copiers',
    copiers.map(text => node('li', '', ...rich(text))),
  );
  const met = overview.conditions.filter(({ state }) => state === 'met');
  const conditions = [...summary.conditions, ...met];
  byId('conditions-panel').hidden = conditions.length === 0;
  setChildren('conditions', conditions.map(conditionItem));
  renderAnswer('primary', summary.primary);
  renderAnswer('data', withAge(summary.standby_data));
  renderAnswer('failover', summary.failover);
  renderCluster('source', overview.source);
  renderCluster('destination', overview.destination);
  renderLink(overview.link);
}

/**
 * The page is live, so its headline is the age, and the time moves below that.
 * @param {Overview['standby_data']} answer
 */
function withAge({ state, text, detail, age_seconds: age }) {
  if (age === undefined) return { state, text, detail };
  const rest = detail.replace(/^(That is .*? ago|It is up to date.*)\.( |$)/, '');
  const isCurrent = age === 0 && state === 'good';
  return {
    state,
    text: isCurrent ? 'Up to date' : `${seconds(age)} old`,
    detail: `${text}. ${rest}`,
  };
}

/** @param {Status | ArchiveStatus} status */
export function renderArchive({ summary }) {
  byId('archive').hidden = summary.archive === undefined;
  if (summary.archive === undefined) return;
  // Only the first clause is short enough for a headline.
  const { state, text, detail } = summary.archive;
  const [loss = '', ...rest] = text.split('; ');
  const reach = rest.length > 0 ? `It goes ${rest.join('; ')}. ` : '';
  renderAnswer('archive', { state, text: loss, detail: reach + detail });
}

/** @param {Pick<Status, 'tasks'>} status */
export function renderTasks({ tasks = [] }) {
  byId('tasks-panel').hidden = tasks.length === 0;
  setChildren('tasks', tasks.map(taskItem));
}

/** Withdraws what the last response said about the present. */
export function renderNoResponse() {
  byId('tasks-panel').hidden = true;
  for (const id of ['primary', 'data', 'archive'])
    setRichText(`${id}-detail`, 'At the last response.');
  const detail = 'etcd-syncer is not responding.';
  renderAnswer('failover', { state: 'unknown', text: 'Unknown', detail });
}

/**
 * @param {string} id
 * @param {import('../status/overview/types.ts').Answer} answer
 */
function renderAnswer(id, { state, text, detail }) {
  byId(id).dataset.state = state;
  setRichText(`${id}-text`, text);
  setRichText(`${id}-detail`, detail);
}

/**
 * @param {import('../../base/model/side.ts').Side} side
 * @param {Overview['source']} cluster
 */
function renderCluster(side, { role, configured_as, note = '', cluster_id, members }) {
  const id = `${side}-cluster`;
  const title = node('span', 'role', role === 'unknown' ? 'role unknown' : role);
  const isDown = members.length > 0 && members.every(({ state }) => state === 'down');
  byId(id).dataset.role = role;
  setChildren(id, [
    node('h3', '', title, node('span', 'note', isDown ? '' : note)),
    node('table', '', node('tbody', '', ...members.map(memberRow))),
    node(
      'p',
      'sub',
      `${configured_as}${cluster_id === undefined ? '' : `, cluster ${cluster_id}`}`,
    ),
  ]);
  byId(`${side}-title`).textContent = configured_as === 'source' ? 'Source' : 'Destination';
}

/** @param {import('../status/overview/types.ts').MemberOverview} member */
function memberRow({ name = '', role, state, url = '' }) {
  const health = node('td', 'health', state);
  health.dataset.state = MEMBER_STATES[state];
  const cells = [node('td', 'part', role ?? ''), health, node('td', 'url', url)];
  return node('tr', '', node('th', '', name), ...cells);
}

/** @param {Overview['link']} link */
function renderLink({ state, text, path }) {
  Object.assign(byId('link').dataset, { state: LINK_STATES[state], flow: state });
  setChildren('link', [node('strong', '', text), node('div', 'arrow'), node('small', '', path)]);
}

/** @param {import('../../base/tasks.ts').TaskStatus} task */
function taskItem({ step, detail, done = 0, total, stalled }) {
  const item = node('label', '', node('span', 'step', step), node('span', 'figures', detail));
  if (stalled) item.dataset.state = 'warning';
  // An indeterminate bar would restart its animation at each poll, and look like an amount.
  if (total !== undefined)
    item.append(Object.assign(document.createElement('progress'), { value: done / total }));
  return item;
}

/** @param {import('../../promotion/restarts.ts').Restart} restart */
function restartItem({ clients, reason, remedy }) {
  const advice = remedy === undefined ? [] : rich(` To avoid that, ${remedy}.`);
  return node('li', '', node('strong', '', clients), ...rich(`: ${reason}.`), ...advice);
}

/** @param {Overview['conditions'][number]} condition */
function conditionItem({ name, state, evidence }) {
  const mark = node('span', 'mark', CONDITIONS[state].mark);
  mark.setAttribute('role', 'img');
  mark.setAttribute('aria-label', state);
  const label = node('span', '', name);
  const item = node('li', '', mark, label, node('span', 'evidence', ...rich(evidence)));
  item.dataset.state = CONDITIONS[state].state;
  return item;
}
