import type { ByteString } from '../../base/model/bytes.ts';
import { printable } from '../../base/util/printable.ts';
import { shellQuote } from '../../base/util/shell-quote.ts';
import { formatCountOf } from '../../base/util/units.ts';
import { REPAIR_ACTIONS, type RepairStep } from '../../check/repair-plan.ts';
import type { RepairResponse } from '../../check/repair-request.ts';
import { type CheckReport, resultOf, STALE_MESSAGE, unconfirmedIn } from '../../check/report.ts';
import type { Difference } from '../../check/types.ts';
import { describeMember, REPLACE_MEMBER } from '../../status/compared-member.ts';
import { escaped } from '../inspect/snapshot-report.ts';

/*
 * Formats the result of `check`. "Stale" means that the source was ahead and the destination made
 * no progress during the check. `kind` is set only for a ZooKeeper source.
 */

/**
 * The comparison before a repair (`found`), the plan made from it, and the result of applying the
 * plan.
 */
export interface RepairOutcome {
  readonly found: CheckReport;
  readonly plan: readonly RepairStep[];
  /** The steps that --yes has left out of `plan`, because the plan that was shown before lacked them. */
  readonly postponed: readonly RepairStep[];
  /** Undefined if the plan was not applied. */
  readonly done: RepairResponse | undefined;
}

export interface CheckOutcome {
  readonly report: CheckReport;
  readonly repair?: RepairOutcome;
  /** The standby's endpoint that was read, and the file that stood in for the primary. */
  readonly input: { readonly standby: string; readonly snapshot: string | undefined };
}

/**
 * The result is unknown if every difference may be a change in flight, if replication has stopped,
 * or if something could not be compared.
 */
export const EXIT_CODES = { equal: 0, different: 1, unknown: 3 };

/**
 * Formats the report for --json. IDs are hex strings, bytes are escaped, and revisions are decimal
 * strings.
 */
export function checkObject(
  { report, repair, input }: CheckOutcome,
  limit: number,
): Record<string, unknown> {
  const { clusterId, pairs, sourceRevision, first, firstUnsettled, total, counts } = report;
  const { keys, values, leases, users, roles } = report;
  return {
    result: resultOf(report),
    cluster_id: clusterId.toString(16),
    input,
    pairs: pairs.map(pair => ({
      index: String(pair.index),
      source_revision: String(pair.sourceRevision),
      destination_revision: String(pair.destinationRevision),
    })),
    source_revision: String(sourceRevision),
    stale: report.isStale,
    proof: report.isByHash ? { kind: 'present-hash' } : undefined,
    compared: { keys, values, leases, users, roles, logins: report.logins },
    foreign: {
      keys: report.foreignKeys,
      leases: report.foreignLeases,
      users: report.foreignUsers.map(escaped),
      roles: report.foreignRoles.map(escaped),
    },
    unknown_keys: report.unknownKeys,
    not_confirmed: unconfirmedIn(report),
    members: report.members,
    differences: total,
    by_kind: counts,
    first: first.slice(0, limit).map(escapeDifference),
    unsettled: report.unsettled,
    first_unsettled: firstUnsettled.slice(0, limit).map(escapeDifference),
    seconds: Number(report.seconds.toFixed(3)),
    ...(repair === undefined ? {} : { repair: repairJson(repair, limit) }),
  };
}

function repairJson({ found, plan, postponed, done }: RepairOutcome, limit: number): unknown {
  return {
    found: found.total,
    found_by_kind: found.counts,
    planned: Object.fromEntries(countByAction(plan)),
    first: plan.slice(0, limit).map(escapeStep),
    ...(postponed.length > 0 && {
      postponed: Object.fromEntries(countByAction(postponed)),
      first_postponed: postponed.slice(0, limit).map(escapeStep),
    }),
    ...(done === undefined ? {} : { done }),
  };
}

function escapeStep({ action, subject }: RepairStep): Record<string, string> {
  return { action, subject: escaped(subject) };
}

function countByAction(plan: readonly RepairStep[]): [string, number][] {
  return REPAIR_ACTIONS.map((action): [string, number] => [
    action,
    plan.filter(step => step.action === action).length,
  ]).filter(([, count]) => count > 0);
}

function escapeDifference({
  kind,
  subject,
  source,
  destination,
}: Difference): Record<string, string> {
  return {
    kind,
    subject: escaped(subject),
    source: escaped(source),
    destination: escaped(destination),
  };
}

/**
 * Formats the report as text. After a repair it shows the first comparison, the repair, and the
 * second comparison.
 */
export function checkText(report: CheckReport, limit: number, repair?: RepairOutcome): string {
  const lines =
    repair?.done === undefined
      ? [...reportLines(report, limit), ...(repair === undefined ? [] : planLines(repair, limit))]
      : [
          ...reportLines(repair.found, limit),
          ...planLines(repair, limit),
          ...doneLines(repair.done),
          'Checked again:',
          ...reportLines(report, limit),
        ];
  return `${[...lines, ...postponedLines(repair?.postponed ?? [], limit)].join('\n')}\n`;
}

function planLines({ found, plan, postponed, done }: RepairOutcome, limit: number): string[] {
  if (found.total === 0)
    return [
      resultOf(found) === 'different'
        ? '--repair cannot write to a single member.'
        : 'There is nothing to repair.',
    ];
  if (plan.length === 0 && postponed.length > 0) return [];
  const lines = stepLines('Repair plan', plan, limit);
  if (found.total > found.first.length) {
    lines.push(
      `The plan covers only the first ${found.first.length} differences. Run the command again for the rest.`,
    );
  }
  if (done === undefined)
    lines.push('Nothing was written. Add --yes to have the running etcd-syncer apply this plan.');
  return lines;
}

function postponedLines(postponed: readonly RepairStep[], limit: number): string[] {
  if (postponed.length === 0) return [];
  return [
    ...stepLines('Not applied, because the plan that was shown before lacked it', postponed, limit),
    'A client may still be writing to the standby. Repeat the command to apply these steps too.',
  ];
}

function stepLines(title: string, steps: readonly RepairStep[], limit: number): string[] {
  const counts = countByAction(steps).map(([action, count]) => `${count} ${action}`);
  return [
    `${title}: ${counts.join(', ')}.`,
    ...steps.slice(0, limit).map(({ action, subject }) => `  ${action}  ${escaped(subject)}`),
    ...(steps.length > limit ? [`  and ${steps.length - limit} more (--limit)`] : []),
  ];
}

function doneLines(done: RepairResponse): string[] {
  const { puts, deletes, leases_granted, leases_renewed, leases_revoked, auth, right, kept } = done;
  const lines = [
    `Repaired: ${formatCountOf(puts, 'put')}, ${formatCountOf(deletes, 'delete')}, leases: ${leases_granted} granted, ${leases_renewed} renewed, ${leases_revoked} revoked; ${formatCountOf(auth, 'user and role change')}.`,
  ];
  if (done.saved !== undefined)
    lines.push(
      `What it replaced is saved: \`etcd-syncer undo --saved=${shellQuote(done.saved)}\` shows it.`,
    );
  if (right > 0) lines.push(`${right} were already correct.`);
  if (kept > 0)
    lines.push(
      `${kept} were left unchanged, because etcd-syncer does not own them or cannot safely change them.`,
    );
  return lines;
}

function foreignLines(what: string, names: readonly ByteString[], limit: number): string[] {
  if (names.length === 0) return [];
  const more = names.length > limit ? ` and ${names.length - limit} more` : '';
  const shownNames = names.slice(0, limit).map(escaped).join(', ');
  return [
    `These ${what} exist only at the standby: ${shownNames}${more}. Delete any that neither you nor another tenant needs.`,
  ];
}

function reportLines(report: CheckReport, limit: number): string[] {
  const { keys, values, leases, users, roles, seconds, total, unsettled } = report;
  const { foreignKeys, foreignLeases, foreignUsers, foreignRoles } = report;
  const lines = [
    ...pairLines(report),
    `Compared ${formatCountOf(keys, 'key')}, ${formatCountOf(values, 'value')}, ${formatCountOf(leases, 'lease')}, ${formatCountOf(users, 'user')} and ${formatCountOf(roles, 'role')} in ${seconds.toFixed(1)} s.`,
  ];
  if (report.isByHash) lines.push('The keys and values were compared by their hash.');
  if (report.logins > 0)
    lines.push(`${formatCountOf(report.logins, 'user')} logged in at the primary.`);
  if (foreignKeys + foreignLeases > 0) {
    lines.push(
      `${formatCountOf(foreignKeys, 'key')} and ${formatCountOf(foreignLeases, 'lease')} exist only at the standby, which is allowed.`,
    );
  }
  lines.push(
    ...foreignLines('users', foreignUsers, limit),
    ...foreignLines('roles', foreignRoles, limit),
  );
  const unconfirmed = unconfirmedIn(report);
  lines.push(...memberLines(report), ...unconfirmed.map(text => `Not confirmed: ${text}.`));
  if (resultOf(report) !== 'different' && unsettled === 0) {
    const scope = unconfirmed.length > 0 ? ' in the rest' : '';
    lines.push(`No differences${scope}${report.isStale ? ' up to that point' : ''}.`);
  }
  if (total > 0) {
    lines.push(`${formatCountOf(total, 'difference')}: ${kindsText(report)}.`);
    lines.push(...differenceLines(report.first.slice(0, limit), total));
  }
  if (unsettled > 0) {
    lines.push(
      `${formatCountOf(unsettled, 'more difference')} may be changes in flight: the standby was not seen to catch up with the primary.`,
      ...differenceLines(report.firstUnsettled.slice(0, limit), unsettled),
    );
  }
  if (report.isStale)
    lines.push(
      `The standby is not up to date: ${STALE_MESSAGE}. Check that \`etcd-syncer run\` is still replicating.`,
    );
  return lines;
}

function memberLines({ members = [] }: CheckReport): string[] {
  const linesOf = (wanted: string, title: string): string[] =>
    members
      .filter(({ result }) => result === wanted)
      .map(member => printable(`${title}: ${describeMember(member)}.`));
  const differing = linesOf('differs', 'Difference');
  return [
    ...linesOf('no-address', 'Note'),
    ...differing,
    ...(differing.length > 0 ? [REPLACE_MEMBER] : []),
  ];
}

function pairLines({ kind, pairs, sourceRevision }: CheckReport): string[] {
  if (kind !== undefined) {
    return pairs.map(
      ({ index, destinationRevision }) =>
        `ZooKeeper transaction 0x${index.toString(16)}, standby revision ${destinationRevision}.`,
    );
  }
  const lines = pairs.map(
    (pair, i) =>
      `${i === 0 ? 'Primary' : 'After a compaction: primary'} revision ${pair.sourceRevision}${pair.index === 0 ? '' : ` (entry ${pair.index})`}, standby revision ${pair.destinationRevision}.`,
  );
  const ahead = sourceRevision - (pairs.at(-1)?.sourceRevision ?? 0);
  if (ahead > 0)
    lines.push(
      `The primary, or its snapshot, is ${formatCountOf(ahead, 'revision')} ahead of that.`,
    );
  return lines;
}

function kindsText({ counts }: CheckReport): string {
  return Object.entries(counts)
    .filter(([, count]) => count > 0)
    .map(([kind, count]) => `${count} ${kind}`)
    .join(', ');
}

function differenceLines(first: readonly Difference[], total: number): string[] {
  const lines = first.map(difference => {
    const { kind, subject, source, destination } = escapeDifference(difference);
    return `  ${kind}  ${subject}  primary: ${source}; standby: ${destination}`;
  });
  if (total > first.length) lines.push(`  and ${total - first.length} more (--limit)`);
  return lines;
}
