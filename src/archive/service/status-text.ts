import { describeTask } from '../../base/tasks.ts';
import { formatCount, formatSeconds, formatTime } from '../../base/util/units.ts';
import { describeHistory } from '../../history/record/status.ts';
import { describeArchive } from '../../server/status/archive.ts';
import type { ArchivedSource, ArchiveServiceStatus } from '../../server/status/archive-service.ts';
import type { Answer } from '../../server/status/overview/types.ts';
import { BLANK, fitScreen, nextStepPart, type Part } from '../../server/status/text/one-screen.ts';
import { answerParts, rowPart, verdictParts } from '../../server/status/text/summary-text.ts';
import type { Row, Terminal } from '../../server/status/text/text-layout.ts';
import type { Verdict } from '../../status/assessment.ts';
import { describeNameProblem } from '../../status/dns-status.ts';
import { configurationIn } from './verdict.ts';

/* What `status` prints for a service with an archive and no standby. */

/** What the text and the page show first. */
export function summaryOf(status: ArchiveServiceStatus): { verdict: Verdict; archive: Answer } {
  const archive = describeArchive(status.archive, configurationIn(status), Date.now());
  return { verdict: status.verdict, archive };
}

/** Fits one screen, unless it is verbose. */
export function formatArchiveService(
  status: ArchiveServiceStatus,
  terminal: Terminal,
  isVerbose: boolean,
): string {
  const summary = summaryOf(status);
  const rows = [...mainRows(status), ...(isVerbose ? detailRows(status) : [])];
  const parts: Part[] = [
    ...answerParts('Archive', summary.archive, 'explanation', terminal),
    BLANK,
    ...verdictParts(summary, terminal),
    BLANK,
    ...rows.map(row => rowPart(row, ['explanation', 'background'], terminal)),
  ];
  const next = nextStepPart(status.verdict.action ?? 'Nothing.', terminal);
  if (!isVerbose) return fitScreen(parts, next, terminal);
  return [...parts, BLANK, next].flatMap(part => part.at(-1)?.[1] ?? []).join('\n');
}

/** For `status --watch` without a terminal. */
export function formatArchiveServiceLine(status: ArchiveServiceStatus): string {
  const { verdict, archive } = summaryOf(status);
  return `${status.phase}  ${verdict.text}. ${archive.text}.`;
}

function mainRows({ source, history, tasks = [], dns = [] }: ArchiveServiceStatus): Row[] {
  return [
    ['primary', describeSource(source)],
    ['local history', history && describeHistory(history)],
    ...dns.map((problem): Row => ['DNS', describeNameProblem(problem)]),
    ...tasks.map((task): Row => ['in progress', describeTask(task)]),
  ];
}

function describeSource({ kind, connected, cluster_id, index, revision }: ArchivedSource): string {
  return [
    cluster_id && `cluster ${cluster_id}`,
    connected ? `read ${kind === 'raft' ? 'as a raft learner' : 'by a watch'}` : 'not connected',
    index && `recorded up to entry ${formatCount(index)}`,
    revision && `recorded up to revision ${revision}`,
  ]
    .filter(Boolean)
    .join(', ');
}

function detailRows(status: ArchiveServiceStatus): Row[] {
  const { version, uptime_seconds, source, archive, last_errors } = status;
  return [
    ['etcd-syncer', `${version}, up for ${formatSeconds(uptime_seconds)}`],
    ['learner', source.member_id],
    ...(source.peers ?? []).map(
      ({ url, msgappStream }): Row => ['member', `${url} ${msgappStream ? 'up' : 'down'}`],
    ),
    ...(archive.periods ?? []).map(
      ({ from, to, from_revision, cluster_id }): Row => [
        'archived',
        `${formatTime(from)} (revision ${from_revision}) to ${formatTime(to)}, cluster ${cluster_id}`,
      ],
    ),
    ...last_errors.map(
      ({ at, code, message }): Row => ['error', `${formatTime(at)} ${code}: ${message}`],
    ),
  ];
}
