import { describeTask, type TaskStatus } from '../../../base/tasks.ts';
import { formatTime } from '../../../base/util/units.ts';
import { describeRestart, type Restart } from '../../../promotion/restarts.ts';
import type { Verdict } from '../../../status/assessment.ts';
import { isDown } from '../overview/summary.ts';
import type {
  Answer,
  ClusterOverview,
  ConditionOverview,
  MemberOverview,
  Overview,
} from '../overview/types.ts';
import { hang, paint, type Terminal, type Tone, wrap } from './text-layout.ts';

/* The sections at the top of `status --verbose`. Each function returns lines. */

export const SYMBOLS = { good: '✓', warning: '!', bad: '✗', unknown: '?' } as const;
export const CONDITION_TONES = { met: 'good', unmet: 'bad', unknown: 'unknown' } as const;
const MEMBER_TONES: Readonly<Record<MemberOverview['state'], Tone>> = {
  up: 'good',
  'catching up': 'warning',
  down: 'bad',
  unknown: 'faint',
};
const ARROWS = {
  flowing: ['│', '▼', 'good'],
  lagging: ['│', '▼', 'warning'],
  paused: ['┊', '▽', 'warning'],
  broken: ['✗', '▽', 'bad'],
  ended: ['✗', ' ', 'warning'],
  unknown: ['┊', '▽', 'unknown'],
} as const;

export function formatAnswers(overview: Overview, terminal: Terminal): string[] {
  const answers: readonly [string, Answer][] = [
    ['Primary', overview.primary],
    ["Standby's data", overview.standby_data],
    ['Can fail over', overview.failover],
  ];
  const indent = Math.max(...answers.map(([label]) => label.length)) + 2;
  return answers.flatMap(([label, { state, text, detail }]) =>
    hang(label.padEnd(indent), indent, [
      ...wrap(text, indent, terminal).map(line => paint(line, state, terminal)),
      ...wrap(detail, indent, terminal),
    ]),
  );
}

export function formatVerdict(verdict: Verdict, terminal: Terminal): string[] {
  const { state, text, detail, since, action } = verdict;
  const facts = [since && `Since ${formatTime(since)}.`, detail].filter(Boolean).join(' ');
  return hang('', 2, [
    ...wrap(`${SYMBOLS[state]} ${text}`, 2, terminal).map(line => paint(line, state, terminal)),
    ...wrap(facts, 2, terminal),
    ...wrap(action === undefined ? '' : `What to do: ${action}`, 2, terminal),
  ]);
}

export function formatTasks(
  tasks: readonly TaskStatus[] | undefined,
  terminal: Terminal,
): string[] {
  if (tasks === undefined) return [];
  const lines = tasks.flatMap(each => hang('  - ', 4, wrap(describeTask(each), 4, terminal)));
  return ['In progress', ...lines];
}

/** Changes flow from top to bottom. */
export function formatClusters(
  { source, destination, link }: Overview,
  terminal: Terminal,
): string[] {
  const members = [...source.members, ...destination.members];
  const widthOf = (field: 'name' | 'role' | 'state'): number =>
    Math.max(0, ...members.map(member => member[field]?.length ?? 0));
  const formatMember = ({ name = '', role, state, url = '' }: MemberOverview): string => {
    const health = paint(state.padEnd(widthOf('state')), MEMBER_TONES[state], terminal);
    const cells = [name.padEnd(widthOf('name')), (role ?? '').padEnd(widthOf('role')), health, url];
    return `  ${cells.filter(Boolean).join('  ')}`.trimEnd();
  };
  const formatCluster = (cluster: ClusterOverview): string[] => {
    const { role, cluster_id, configured_as } = cluster;
    const note = isDown(cluster) ? undefined : cluster.note;
    const title = role === 'unknown' ? 'ROLE UNKNOWN' : role.toUpperCase();
    const facts = `${note ? `${note}  ` : ''}(${configured_as}${cluster_id ? `, cluster ${cluster_id}` : ''})`;
    return [`${paint(title, 'unknown', terminal)}  ${facts}`, ...cluster.members.map(formatMember)];
  };
  const [shaft, head, tone] = ARROWS[link.state];
  const path = link.state === 'ended' ? [] : wrap(`etcd-syncer in ${link.path}`, 7, terminal);
  return [
    ...formatCluster(source),
    `    ${paint(`${shaft}  ${link.text}`, tone, terminal)}`,
    ...hang(`    ${paint(head, tone, terminal)}  `, 7, path),
    ...formatCluster(destination),
  ];
}

export function formatConditions(
  conditions: readonly ConditionOverview[],
  terminal: Terminal,
): string[] {
  if (conditions.length === 0) return [];
  const width = Math.max(...conditions.map(({ name }) => name.length)) + 2;
  const lines = conditions.flatMap(({ name, state, evidence }) => {
    const tone = CONDITION_TONES[state];
    const head = `  ${paint(SYMBOLS[tone], tone, terminal)} ${name.padEnd(width)}`;
    return hang(head, width + 4, wrap(evidence, width + 4, terminal));
  });
  return ['Conditions', ...lines];
}

export function formatRestarts(
  restarts: readonly Restart[] | undefined,
  terminal: Terminal,
): string[] {
  if (restarts === undefined) return [];
  if (restarts.length === 0) return ['No client is known to need a restart after a failover.'];
  const lines = restarts.flatMap(each => hang('  - ', 4, wrap(describeRestart(each), 4, terminal)));
  return ['To restart after a failover', ...lines];
}
