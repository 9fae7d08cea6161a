import { byId, linkTo, node, setRows } from './dom.js';
import { ago, bytes, count, entriesWord, exact, seconds } from './format.js';

/*
 * The fold with log positions, counters and connections. Under --ha, `writer` is the active
 * instance, and `replica` this instance's name.
 */

/** @typedef {import('../status/status.ts').Status} Status */

/** @param {Status} status */
export function renderDetails(status) {
  renderPositions(status);
  renderSource(status);
  renderDestination(status);
}

/** @param {Status} status */
function renderPositions(status) {
  const { received, committed, durable, resolved, confirmed, checkpoint } = status.positions;
  /** @type {[keyof Status['positions'], string, number | undefined, number][]} name, meaning, index, target index */
  const rows = [
    ['received', 'read from the primary', received, received],
    ['committed', "by the primary's quorum", committed, committed],
    ['durable', 'in the local log', durable, received],
    ['resolved', 'outcome determined', resolved, committed],
    ['confirmed', 'at standby', confirmed, committed],
    ['checkpoint', 'saved at standby', checkpoint, 0],
  ];
  const isZxid = status.source.kind === 'zookeeper';
  byId('positions').replaceChildren(
    ...rows.flatMap(([name, meaning, index, goal]) => {
      if (index === undefined || status.source.cluster_id === '0') return [];
      const label = node('span', '', name, node('small', '', meaning));
      // Subtracting zxids from different epochs does not give a number of transactions.
      const isCount = !isZxid || Math.floor(goal / 2 ** 32) === Math.floor(index / 2 ** 32);
      const behind =
        goal > index && isCount ? node('small', 'behind', `−${count(goal - index)}`) : '';
      const position = isZxid ? `0x${index.toString(16)}` : exact(index);
      return node('li', '', label, node('span', '', position, behind));
    }),
  );
}

/** @param {Pick<Status, 'history' | 'archive'>} status */
export function renderRestorable({ history, archive }) {
  const periods = archive?.periods ?? [];
  byId('periods-panel').hidden = periods.length === 0;
  setRows('periods', periods.map(periodRow));
  byId('restorable-panel').hidden = history === undefined;
  if (history === undefined) return;
  /** @type {[string, string][]} */
  const rows = history.windows.map(periodRow);
  if (rows.length === 0) rows.push(['can be restored', 'nothing yet']);
  rows.push(['size', `${bytes(history.bytes)} of ${bytes(history.limit_bytes)}`]);
  if (history.problem !== undefined) rows.push(['problem', history.problem]);
  if (history.warning !== undefined) rows.push(['warning', history.warning]);
  setRows('restorable', rows);
}

/**
 * @param {{ from: string, to: string, from_revision: number, continues?: true }} period
 * @param {number} position
 * @returns {[string, string]}
 */
function periodRow({ from, to, from_revision, continues }, position) {
  const later = continues ? 'and without a gap' : 'and separately';
  return [
    position === 0 ? 'can be restored' : later,
    `${from} (revision ${exact(from_revision)}) to ${to}`,
  ];
}

/** @param {Status} status */
function renderSource(status) {
  const { source, phase } = status;
  setRows('source', status.old_source ? oldSourceRows(status.old_source) : sourceRows(status));
  const hasLearner = source.kind === 'raft';
  const isPromoted = phase === 'promoted';
  byId('peers').replaceChildren(
    ...source.peers.map(peer => {
      const isUp = hasLearner ? peer.msgappStream || peer.messageStream : source.connected;
      const facts = hasLearner
        ? describeMember(peer, source.leader)
        : describeConnection(peer, isUp === true);
      const dials = peer.dialsFallbackUrl ? `, dials the fallback ${peer.dialsFallbackUrl}` : '';
      const fallback = `${insteadOf(peer.preferredUrl)}${dials}`;
      const item = node(
        'li',
        '',
        peer.url,
        node('small', '', isPromoted && !isUp ? 'no longer needed' : `${facts}${fallback}`),
      );
      const upState = fallback === '' ? 'good' : 'warning';
      if (isUp || !isPromoted) item.dataset.state = isUp ? upState : 'bad';
      return item;
    }),
  );
}

/** @param {string | undefined} preferred */
function insteadOf(preferred) {
  return preferred === undefined ? '' : `, fallback path instead of ${preferred}`;
}

/**
 * @param {NonNullable<Status['old_source']>} oldSource
 * @returns {[string, string][]}
 */
function oldSourceRows({ state, last_client_write_at, saved }) {
  if (saved === undefined) return [['old primary', state]];
  const unsaved = saved.gaps.reduce((sum, { from, to }) => sum + to - from + 1, 0);
  return [
    ['old primary', state],
    ['last client write', last_client_write_at ?? 'none seen'],
    ['changes saved', exact(saved.changes)],
    ['revisions not saved', exact(unsaved)],
  ];
}

/**
 * @param {Status['source']['peers'][number]} peer
 * @param {string} leader
 */
function describeMember({ id, version, msgappStream, messageStream, lastError }, leader) {
  if (msgappStream || messageStream) {
    return `${id}${id === leader ? ', leader' : ''}, ${version ?? 'version unknown'}, streams up`;
  }
  // Strip the URL from the error, since it is already shown above.
  return `${id}, down: ${lastError ?? 'not dialed yet'}`;
}

/**
 * @param {Status['source']['peers'][number]} server
 * @param {boolean} isConnected
 */
function describeConnection({ version }, isConnected) {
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
      ['connected as', `ZooKeeper ${way}`],
      ['connection', source.connected ? 'up' : 'none'],
      ['nodes', exact(nodes)],
      ['sessions', exact(sessions)],
      ['digests matched', isObserver ? exact(digests_equal) : 'not available to clients'],
      ['ACLs, not replicated', isObserver ? exact(closed_nodes) : 'not counted'],
    ];
  }
  if (watch !== undefined) {
    return [
      ['cluster', source.cluster_id],
      ['read through', 'a watch'],
      ['full comparisons', exact(watch.comparisons)],
      ['leases', watch.all_leases ? 'all' : 'only those with keys'],
      ['users and roles', watch.auth ? 'read' : 'not readable'],
    ];
  }
  return [
    ['cluster', source.cluster_id],
    ['learner', source.member_id],
    ['leader', source.leader === '0' ? 'unknown' : source.leader],
    ['term', exact(source.term)],
  ];
}

/**
 * @param {NonNullable<Status['replica']>} replica
 * @returns {[string, string][]}
 */
function memberRows({ members, compared_at, forwards_writes, last_direct_write_at: written }) {
  const writtenSeconds = (Date.now() - Date.parse(written ?? '')) / 1_000;
  const agoSeconds = (Date.now() - Date.parse(compared_at ?? '')) / 1_000;
  return [
    ['mode', forwards_writes ? 'replica, forwarding writes' : 'replica'],
    ['hashes matched', compared_at === undefined ? 'not compared yet' : ago(agoSeconds)],
    ['last direct write', written === undefined ? 'none seen' : ago(writtenSeconds)],
    ...members.map(({ id, state, snapshot, url, preferred_url }) => {
      const path = preferred_url === undefined ? '' : `, at ${url}${insteadOf(preferred_url)}`;
      const left =
        snapshot?.seconds_left === undefined ? 'stalled' : `${snapshot.seconds_left} s left`;
      const sent =
        snapshot && `${bytes(snapshot.sent_bytes)} of ${bytes(snapshot.total_bytes)}, ${left}`;
      return /** @type {[string, string]} */ ([id, `${sent ?? state}${path}`]);
    }),
  ];
}

/**
 * @param {Status['switchover']} switchover
 * @returns {[string, string][]}
 */
function switchoverRows(switchover) {
  if (switchover === undefined) return [];
  const { count: completed, reversed, attempt } = switchover;
  /** @type {[string, string][]} */
  const rows = [];
  if (attempt !== undefined) rows.push(['latest switchover', attempt.step.replace('-', ' ')]);
  if (completed > 0) {
    rows.push(
      ['switchovers', exact(completed)],
      ['roles', reversed ? 'reversed' : 'as configured'],
    );
  }
  return rows;
}

/** @param {Status} status */
function renderDestination(status) {
  const { phase, destination, check, ha, replica } = status;
  /** @type {(label: string, value: number | undefined, format?: typeof exact) => [string, string][]} */
  const row = (label, value, format = exact) =>
    value === undefined ? [] : [[label, format(value)]];
  const log = row(
    status.source.kind === 'zookeeper' ? 'queue in memory' : 'local log',
    status.log_bytes,
    size => `${bytes(size)}${status.log_full ? ', full' : ''}`,
  );
  const rehearsal = rehearsalRows(status.rehearsal);
  if (replica !== undefined) {
    const leases = row('leases', destination.leases);
    const switchover = switchoverRows(status.switchover);
    setRows('destination', [
      ...memberRows(replica),
      ...haRows(ha),
      ...rehearsal,
      ...switchover,
      ...leases,
      ...log,
    ]);
    return;
  }
  if (phase === 'passive') {
    setRows('destination', haRows(ha));
    return;
  }
  const fallback = insteadOf(destination.preferred_endpoint);
  const endpoint = node('span', 'at', `${destination.endpoint || 'none yet'}${fallback}`);
  const upState = fallback === '' ? 'good' : 'warning';
  if (destination.endpoint !== '') endpoint.dataset.state = destination.blocked ? 'bad' : upState;
  setRows('destination', [
    ['endpoint', endpoint],
    ...haRows(ha),
    ...rehearsal,
    ...row('leases kept alive', destination.leases),
    ...row('transactions', destination.batches),
    ...row('operations', destination.operations),
    ...row('retries', destination.retries),
    ...log,
    ...checkRows(check),
  ]);
}

/**
 * @param {Status['ha']} ha
 * @returns {[string, string | Node][]}
 */
function haRows(ha) {
  if (ha === undefined) return [];
  const writer = ha.writer === undefined ? 'none known' : linkTo(ha.writer);
  return [
    ['this instance', `${ha.replica}, ${ha.role === 'writer' ? 'active' : 'passive'}`],
    ['active instance', writer],
    .../** @type {[string, string][]} */ (
      ha.passive === undefined
        ? []
        : [
            [
              'behind active',
              `${count(ha.passive.lag_entries)} ${entriesWord(ha.passive.lag_entries)}`,
            ],
          ]
    ),
  ];
}

/**
 * @param {Status['rehearsal']} rehearsal
 * @returns {[string, string][]}
 */
function rehearsalRows(rehearsal) {
  if (rehearsal === undefined) return [];
  const { started_at, failover_seconds, ended_at } = rehearsal;
  const when = ended_at === undefined ? 'in progress since' : 'last at';
  const result =
    failover_seconds === undefined
      ? 'not timed, because its start was interrupted or its record was lost'
      : `making the standby writable took ${seconds(failover_seconds)}`;
  return [['rehearsal', `${when} ${started_at}; ${result}`]];
}

/**
 * @param {Status['check']} check
 * @returns {[string, string][]}
 */
function checkRows(check) {
  if (check === undefined) return [['last check', 'none yet']];
  const found =
    check.differences === 0 ? 'no differences' : `${exact(check.differences)} differences`;
  return [
    ['last check', ago((Date.now() - Date.parse(check.at)) / 1_000)],
    ['check found', `${found} in ${count(check.keys)} keys`],
  ];
}
