import { dirname } from 'node:path';
import type { Command } from 'commander';
import { SyncerError } from '../../base/errors/errors.ts';
import { printable } from '../../base/util/printable.ts';
import { formatBytes, formatCountOf, formatSeconds } from '../../base/util/units.ts';
import { rangeError, type Target } from '../../history/replay/target.ts';
import type { Timeline } from '../../history/replay/timeline.ts';
import { ENDED_LEASE_TTL, type Restored, restore } from '../../history/restore/restore.ts';
import { requireCreatable } from '../../storage/snapshot/new-file.ts';
import { parseCount } from '../options/command-options.ts';
import { addChangingAction, printChange, type Reported } from '../terminal/change.ts';
import { print, type Text, verbatim } from '../terminal/print.ts';
import { parseMembers, restoreCommands, type StandbyMember } from '../terminal/shell-commands.ts';
import { addConnectionOptions } from './connection.ts';
import { addInputFlags, type InputFlags } from './flags.ts';
import { describeUncertainty, type HistoryInput, warnOfLaterWrites, withHistory } from './input.ts';
import {
  describeMemberFiles,
  reachableTarget,
  reasonsForLoss,
  requireNoGap,
  soleMember,
} from './member-files.ts';
import { parseTime } from './parse-time.ts';
import { clusterIdOf, describeArrival, timeFields } from './report.ts';

/** Revisions to skip beyond the history's highest, for writes that it has missed. */
const REVISION_MARGIN = 1_000_000_000;
const TARGET_KINDS = ['revision', 'time', 'index'] as const;
/** The default. Unlike --revision=latest, it settles for the last revision before a gap. */
const LATEST: Target = { kind: 'revision', at: Number.POSITIVE_INFINITY };

interface RestoreFlags extends InputFlags, Partial<Record<Target['kind'], number>> {
  readonly out: string;
  readonly initialCluster?: readonly StandbyMember[];
}

const EXAMPLES = `
Examples:
  etcd-syncer restore --data-dir=/var/lib/etcd-syncer --time=2026-03-01T14:05:00Z --out=restored.db
  etcd-syncer restore --archive=s3://backups/prod --archive-identity=key.txt --time=2h --out=restored.db
  etcd-syncer restore --from-cluster --endpoints=10.0.0.1:2379 --revision=4710 --out=restored.db
  etcd-syncer restore --from-wal=/var/lib/etcd --out=restored.db
  etcd-syncer restore --from-wal=wal-copy --snapshot=backup.db --revision=4710 --out=restored.db`;

export function restoreCommand(parent: Command): void {
  const command = parent
    .command('restore')
    .option('--revision <n>', 'the last revision to include, or `latest`', text =>
      text === 'latest' ? Number.POSITIVE_INFINITY : parseCount(text),
    )
    .option(
      '--time <time>',
      'the moment to go back to: 2026-03-01T14:05:00Z, or 90m ago as 90m',
      parseTime,
    )
    .option(
      '--index <n>',
      'the last raft entry to include; changes to users and roles have no revision of their own',
      parseCount,
    )
    .requiredOption('--out <file>', 'the file to write; it must not exist yet')
    .option(
      '--initial-cluster <members>',
      'the members for which to print `etcdutl snapshot restore`, as name=peer-url,...',
      parseMembers,
    );
  addConnectionOptions(addInputFlags(command), 'history').addHelpText('after', EXAMPLES);
  addChangingAction(command, runRestore);
}

async function runRestore(flags: RestoreFlags): Promise<Reported> {
  const target = targetOf(flags);
  await requireCreatable(flags.out);
  const needs = {
    workDir: dirname(flags.out),
    acceptsPart: target === LATEST,
    firstRevision: Number.isFinite(flags.revision) ? flags.revision : undefined,
    // A scheduled test of the history must fail if that is gone.
    requiresHistory: true,
    goal: Number.isFinite(target.at) ? 'position' : 'latest',
  } as const;
  return await withHistory(flags, input => restoreAndPrint(flags, target, input), needs);
}

async function restoreAndPrint(
  flags: RestoreFlags,
  target: Target,
  input: HistoryInput,
): Promise<Reported> {
  const { out, initialCluster } = flags;
  const { timelines, highestRevision, workspace, isPartial } = input;
  const isLatest = !Number.isFinite(target.at);
  if (isLatest && flags.timeline === undefined) requireOpenEnd(timelines, isPartial);
  const restored = await restore(timelines, {
    target: reachableTarget(target, timelines),
    out,
    workspace,
  });
  const isArchiveEnd = isLatest && restored.timeline.isArchived;
  if (isPartial)
    print(process.stderr, `warning: the writes after revision ${restored.revision} are missing\n`);
  else if (isLatest && !isArchiveEnd) warnOfLaterWrites(input, restored);
  if (isLatest) warnIfEmptied(timelines, restored);

  // Clients have seen later revisions. These flags skip them, and make every watcher list again.
  const bump = REVISION_MARGIN + Math.max(0, highestRevision - restored.revision);
  const bumpFlags = [`--bump-revision=${bump}`, '--mark-compacted'];
  const { timeline, arrival, clusterVersion, endedLeases, index, voters: _, ...figures } = restored;
  // A new token gives a new cluster ID, which keeps old members and standbys from joining.
  const token = `etcd-restored-${Date.now()}`;
  const members = initialCluster ?? soleMember(restored);
  const commands = restoreCommands(out, members, { token, flags: bumpFlags });
  const report = {
    file: out,
    input: input.origin,
    timeline: timeline.id,
    cluster_id: clusterIdOf(timeline),
    cluster_version: clusterVersion,
    ...timeFields(arrival),
    as_of: isArchiveEnd ? endOf(timeline) : undefined,
    index: endedLeases === undefined ? index : undefined,
    ...figures,
    ended_leases: endedLeases,
    may_be_missing: reasonsForLoss(restored, target),
    commands,
  };
  const used = describeMemberFiles(input.origin, timeline, report.may_be_missing);
  if (isArchiveEnd) used.push(describeEnd(timeline));
  const reported = printChange(flags, { ...report, changed: true }, () =>
    describe(out, restored, used, commands),
  );
  await input.confirmKey?.(timeline);
  requireNoGap(restored, target);
  return reported;
}

/** After a `resync`, a primary that was wiped has the newest timeline. */
function warnIfEmptied(timelines: readonly Timeline[], { timeline, keys }: Restored): void {
  const previous = timelines.findLast(({ id }) => id < timeline.id);
  if (previous === undefined) return;
  const hasGoneBack =
    timeline.clusterId === previous.clusterId && timeline.start.revision < previous.start.revision;
  const text = `the primary may have been emptied. For its data before that, add --timeline=${previous.id}`;
  if (keys === 0 || hasGoneBack) print(process.stderr, `warning: ${text}\n`);
}

/** A damaged end may hide days of writes, so restoring the state before it needs an explicit --timeline. */
function requireOpenEnd(timelines: readonly Timeline[], isPartial: boolean): void {
  const newest = timelines.at(-1);
  if (newest?.gapError) {
    const text = `So the latest writes cannot be restored. For the newest moment before them, ${endOf(newest)}, add --timeline=${newest.id}`;
    throw rangeError(text, newest);
  }
  if (isPartial || !newest?.endsInGap) return;
  const text = `the latest writes cannot be restored, because their timeline has no base yet; \`etcd-syncer status\` shows any problem. For the last revision before that gap, add --timeline=${newest.id}`;
  throw new SyncerError('HISTORY_RANGE', text);
}

function endOf({ endMs = 0 }: Timeline): string {
  return new Date(endMs).toISOString();
}

function describeEnd(timeline: Timeline): string {
  const seconds = Math.max(0, Math.round((Date.now() - (timeline.endMs ?? 0)) / 1_000));
  return `That is its state at ${endOf(timeline)} (${formatSeconds(seconds)} ago), where ${timeline.endsInGap || timeline.isContinued ? 'this timeline' : 'the archive'} ends.`;
}

function targetOf(flags: RestoreFlags): Target {
  const [target, another] = TARGET_KINDS.flatMap(kind => {
    const at = flags[kind];
    return at === undefined ? [] : [{ kind, at }];
  });
  if (another === undefined) return target ?? LATEST;
  throw new SyncerError('CONFIG_INVALID', 'pass only one of --revision, --time and --index');
}

function describe(
  out: string,
  restored: Restored,
  used: readonly string[],
  commands: readonly string[],
): Text {
  const { timeline, revision, index, arrival, bytes, keys, leases, users, roles } = restored;
  const clusterId = clusterIdOf(timeline);
  const counts = Object.entries({ key: keys, lease: leases, user: users, role: roles });
  return [
    `Wrote ${printable(out)} (${formatBytes(bytes)}): ${counts.map(([noun, count]) => formatCountOf(count, noun)).join(', ')}.`,
    `It holds ${clusterId === undefined ? 'the data' : `cluster ${clusterId}`} at revision ${revision} (timeline ${timeline.id}, index ${index}${arrival ? `, ${describeArrival(arrival)}` : ''}).`,
    ...used,
    ...describeUncertainty(restored.uncertain),
    ...describeRewind(restored),
    '',
    'To start a cluster from it, stop the members, move their data directories aside, and run on each:',
    '',
    ...commands.map(verbatim),
    ...(restored.clusterVersion.startsWith('3.4.') ? ['', 'Use the etcdutl of etcd 3.5.'] : []),
  ];
}

function describeRewind({ endedLeases }: Restored): string[] {
  if (endedLeases === undefined) return [];
  const leases = `${formatCountOf(endedLeases, 'lease')} that had ended got a TTL of ${ENDED_LEASE_TTL} s.`;
  return [
    `etcd keeps no earlier users, roles and leases, so these are from the time of the snapshot.${endedLeases > 0 ? ` ${leases}` : ''}`,
  ];
}
