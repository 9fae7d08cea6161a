import { describeTask } from '../../../base/tasks.ts';
import { formatTime } from '../../../base/util/units.ts';
import { VIRTUAL_LEADER } from '../overview/clusters.ts';
import { isDown, summaryOf } from '../overview/summary.ts';
import type { Answer, ClusterOverview, Summary } from '../overview/types.ts';
import type { AssessedStatus } from '../status.ts';
import { BLANK, fitScreen, labelled, nextStepPart, type Part, type Rank } from './one-screen.ts';
import { CONDITION_TONES, SYMBOLS } from './overview-text.ts';
import { dnsRows, mainRows } from './status-text.ts';
import {
  clip,
  hang,
  paint,
  type Row,
  type Terminal,
  type Tone,
  wrap,
  wrapHard,
} from './text-layout.ts';

/* The default output of `etcd-syncer status`, which fits one screen. Pure. */

/** The width of the labels. */
export const INDENT = 16;

/** The rows of the full text that the summary has too, the most important first. */
const NOTABLE_ROWS = [
  'instance',
  'promotion',
  'grace',
  'not renewed',
  'peer URL',
  'FALLBACK path',
  'warning',
  'copier',
  'saved data',
  'v2 keys',
];
/** These follow, except in an outage and after a promotion. */
const ROUTINE_ROWS = ['last direct write', 'watch', 'zookeeper', 'history', 'check', 'rehearsal'];

export function formatSummary(status: AssessedStatus, terminal: Terminal = {}): string {
  const summary = summaryOf(status);
  const { source, destination } = status.overview;
  const { primary, standby_data, failover } = summary;
  const row = (ranks: readonly Rank[]) => (each: Row) => rowPart(each, ranks, terminal);
  const parts = [
    ...answerParts('Primary', primary, 'background', terminal),
    ...answerParts(
      "Standby's data",
      standby_data,
      standby_data.state === 'unknown' ? 'background' : 'explanation',
      terminal,
    ),
    ...answerParts(
      'Can fail over',
      failover,
      failover.state === 'bad' ? 'essential' : 'explanation',
      terminal,
    ),
    ...(summary.archive ? answerParts('Archive', summary.archive, 'rest', terminal) : []),
    BLANK,
    ...verdictParts(summary, terminal),
    conditionsPart(summary, terminal),
    BLANK,
    ...[source, destination].map(cluster => clusterPart(cluster, terminal)),
    ...causeRows(status, summary).map(row(['essential', 'essential', 'explanation'])),
    ...otherRows(status, summary).map(row(['background', 'background'])),
  ];
  const next = nextStepPart(summary.verdict.action ?? 'Nothing.', terminal, summary.background);
  return fitScreen(parts, next, terminal);
}

/** @param rank that of the detail */
export function answerParts(
  label: string,
  { state, text, detail }: Answer,
  rank: Rank,
  terminal: Terminal,
): Part[] {
  const head = labelled(label.padEnd(INDENT), INDENT, text, ['always'], terminal);
  return [
    painted(head, INDENT, state, terminal),
    // One row would usually end in the middle of a sentence.
    rowPart(['', detail], [rank, rank], terminal).slice(1),
  ];
}

export function verdictParts({ verdict }: Pick<Summary, 'verdict'>, terminal: Terminal): Part[] {
  const { state, text, since, detail } = verdict;
  const ranks = ['always', 'always', 'essential', 'essential'] as const;
  const facts = [since && `Since ${formatTime(since)}.`, detail].filter(Boolean).join(' ');
  return [
    painted(labelled(`${SYMBOLS[state]} `, 2, text, ranks, terminal), 0, state, terminal),
    labelled('  ', 2, facts, ['explanation', 'explanation'], terminal),
  ];
}

/** Names every condition that the verdict has not stated, even if there is no room for the evidence. */
function conditionsPart(summary: Summary, terminal: Terminal): Part {
  const conditions = summary.conditions.filter(({ in_verdict }) => !in_verdict);
  if (conditions.length === 0) return [];
  const marked = conditions.map(({ name, state, evidence }) => {
    const tone = CONDITION_TONES[state];
    const head = `  ${paint(SYMBOLS[tone], tone, terminal)} ${name.padEnd(INDENT - 4)}`;
    return { head, text: evidence };
  });
  const format = (rows: number): string[] =>
    marked.flatMap(({ head, text }) => hang(head, INDENT, clip(text, rows, INDENT, terminal)));
  const names = conditions.map(({ name }) => name).join(', ');
  return [
    ['always', hang('  not met'.padEnd(INDENT), INDENT, wrap(names, INDENT, terminal))],
    ['essential', format(1)],
    ['explanation', format(2)],
    ['rest', format(Number.POSITIVE_INFINITY)],
  ];
}

function clusterPart(cluster: ClusterOverview, terminal: Terminal): Part {
  const { role, configured_as, note } = cluster;
  const label = (role === 'unknown' ? configured_as : role).toUpperCase().padEnd(INDENT);
  const members = cluster.members.filter(({ name, url }) => url || name !== VIRTUAL_LEADER.name);
  const listed = members.map(
    ({ name, url, role, state }) =>
      `${name ?? url} ${state}${role === 'leader' || role === 'learner' ? ` (${role})` : ''}`,
  );
  const counts = [...new Set(members.map(({ state }) => state))].map(
    state => `${members.filter(each => each.state === state).length} ${state}`,
  );
  const format = (items: readonly string[]): string[] => {
    const text = [items.join(', '), !isDown(cluster) && note].filter(Boolean).join('; ');
    return hang(label, INDENT, wrapHard(text, INDENT, terminal));
  };
  return [
    ['essential', format(counts)],
    ['explanation', format(listed)],
  ];
}

/** What is being done, and the error behind the verdict unless that quotes it. */
function causeRows(
  { tasks = [], last_errors }: AssessedStatus,
  { verdict }: Summary,
): readonly Row[] {
  const stated = `${verdict.text} ${verdict.detail}`.toLowerCase();
  const error = last_errors.findLast(({ code, resolved }) => code === verdict.code && !resolved);
  const isNews = error !== undefined && !stated.includes(error.message.toLowerCase());
  return [
    ['error', isNews ? `${error.code}: ${error.message}` : undefined],
    ...tasks.map((task): Row => ['in progress', describeTask(task)]),
  ];
}

const HOLD_FOR_LOCKS = ' Gateways hold all clients if a lock has waiters.';

function otherRows(
  status: AssessedStatus,
  { primary, verdict, restarts }: Summary,
): readonly Row[] {
  const rows = mainRows(status);
  const named = (names: readonly string[]): Row[] =>
    names.flatMap(wanted => rows.filter(([name]) => name === wanted));
  const isPromoted = status.phase === 'promoted';
  const isRoutine = !isPromoted && verdict.state !== 'bad' && primary.state !== 'bad';
  const [label, verb] = isPromoted ? ['restart', ''] : ['at a failover', 'restart '];
  return [
    ...named(NOTABLE_ROWS),
    ...dnsRows(status),
    ...restarts.map(
      ({ kind, clients }): Row => [
        label,
        `${verb}${clients}.${kind === 'locks' && !isPromoted ? HOLD_FOR_LOCKS : ''} --verbose says why.`,
      ],
    ),
    ...(isRoutine ? named(ROUTINE_ROWS) : []),
  ];
}

export function rowPart([name, value = '']: Row, ranks: readonly Rank[], terminal: Terminal): Part {
  const indent = Math.max(INDENT, name.length + 2);
  return labelled(name.padEnd(indent), indent, value, ranks, terminal);
}

/** Colours each line from the column `from` on. */
function painted(part: Part, from: number, tone: Tone, terminal: Terminal): Part {
  const colour = (line: string) => line.slice(0, from) + paint(line.slice(from), tone, terminal);
  return part.map(([rank, lines]) => [rank, lines.map(colour)]);
}
