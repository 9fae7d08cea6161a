import { rm, stat } from 'node:fs/promises';
import { resolve } from 'node:path';
import type { ErrorCode } from '../../base/errors/error-codes.ts';
import { errorText, SyncerError, systemCode, toSyncerError } from '../../base/errors/errors.ts';
import { limitHeapGrowth } from '../../base/util/heap.ts';
import { printable } from '../../base/util/printable.ts';
import { required } from '../../base/util/required.ts';
import { formatEntries, formatSeconds } from '../../base/util/units.ts';
import { unlessMissing } from '../../base/util/unless-missing.ts';
import type { Context } from '../../config/context.ts';
import { modeFacts } from '../../config/mode-facts.ts';
import type { Config } from '../../config/options.ts';
import type { Uncertainty } from '../../history/replay/carried.ts';
import {
  type ClusterCopy,
  copyAt,
  type KeptCopies,
  keepCopy,
  timelinesOf,
} from '../../history/replay/cluster-copies.ts';
import { compareSnapshots } from '../../history/replay/lineage.ts';
import { openLocalLog, type RawLog } from '../../history/replay/raw-logs.ts';
import { rawTimeline, snapshotTimeline } from '../../history/replay/raw-timeline.ts';
import { upperBound } from '../../history/replay/target.ts';
import type { Timeline } from '../../history/replay/timeline.ts';
import type { RestoreGoal } from '../../history/replay/wal-timeline.ts';
import { Workspace } from '../../history/replay/workspace.ts';
import { readTimelines } from '../../history/restore/inherited-base.ts';
import { hashPasswords } from '../../learner/node/hash-passwords.ts';
import { minLeaseTtlOf } from '../../learner/node/source-versions.ts';
import { type Backup, defaultWorkDir, withBackup } from '../options/backup.ts';
import { currentConfigOf } from '../options/load-config.ts';
import {
  describeCluster,
  findCluster,
  isOriginOf,
  type LiveCluster,
  namesCluster,
} from '../pair/live-cluster.ts';
import { cleanUpSignal, commandContext, printNote } from '../terminal/command-io.ts';
import { print } from '../terminal/print.ts';
import { adviseArchive, asksForArchive, type OpenedArchive, openArchive } from './archive-input.ts';
import { downloadCluster } from './download.ts';
import { endpointsOf, type InputFlags } from './flags.ts';
import { openMemberFiles } from './member-files.ts';
import type { Origin } from './origin.ts';

/** A service that is in contact with the source extends its history every second. */
const STALE_MS = 3_000;

/** The cluster may have what the input lacks. Damage is not listed, because a fallback would hide it. */
const SHORTAGES: readonly ErrorCode[] = ['HISTORY_RANGE', 'HISTORY_NO_BASE'];
/** These flags ask for what only a log records. */
const LOG_FLAGS = ['since', 'until', 'time', 'user', 'index', 'timeline'];

interface Opened extends Partial<OpenedArchive> {
  readonly origin: Origin;
  /** Oldest first, and never empty. */
  readonly timelines: readonly Timeline[];
  /** Set if a gap in the timelines is due to damage. */
  readonly damage?: string | undefined;
}

export interface HistoryInput extends Pick<Opened, 'origin' | 'timelines' | 'confirmKey'> {
  /** In the current direction of replication. */
  readonly context: Context;
  /** The backup that --snapshot names. */
  readonly givenBackup: Backup | undefined;
  /** As it was before the timelines were opened; undefined unless the command has needed it. */
  readonly cluster: LiveCluster | undefined;
  /** An estimate from above, which includes the timelines that --timeline leaves out. */
  readonly highestRevision: number;
  readonly workspace: Workspace;
  /** True if no input covers all of the selection, so that the command should do with this one. */
  readonly isPartial: boolean;
  /** Returns the input that --from-cluster would give. The cluster is read only once. */
  readCluster(): Promise<HistoryInput>;
}

type Work<T> = (input: HistoryInput) => Promise<T>;

interface Needs {
  readonly cluster?: boolean;
  /** The last revision that is selected. */
  readonly revision?: number;
  /** The first revision that is selected. */
  readonly firstRevision?: number | undefined;
  /** True if the cluster must not stand in for a history that the pair should have, and lacks. */
  readonly requiresHistory?: boolean;
  /** True if the command can be run again with `isPartial`. */
  readonly acceptsPart?: boolean;
  /** Set by `restore`, which uses the database beside a WAL. */
  readonly goal?: RestoreGoal;
  /** The default for the temporary files. */
  readonly workDir?: string;
  /** True if no command follows this one's success, so that its download is of no further use. */
  readonly isLast?: boolean;
}

interface Session extends Pick<HistoryInput, 'context' | 'workspace'> {
  readonly needs: Needs;
  /** Disposed of when the command ends. */
  readonly resources: DisposableStack;
  /** Where the cluster's snapshots are kept. It is the same for all commands. */
  readonly copiesDir: string;
  /** The snapshots that this command has put there, by path. */
  readonly downloads: Map<string, Pick<KeptCopies, 'newest' | 'replacesCopies'>>;
}

/**
 * Runs `history`, `undo` or `restore` on the input that the flags name. If that does not reach far
 * enough, `work` runs again on the cluster's own revisions. Takes no lock.
 */
export async function withHistory<T>(
  flags: InputFlags,
  work: Work<T>,
  needs: Needs = {},
): Promise<T> {
  limitHeapGrowth();
  const config = await currentConfigOf(flags);
  if (flags.snapshot === undefined) return await withInput(config, flags, undefined, work, needs);
  const workDir = flags.workDir ?? needs.workDir ?? (await defaultWorkDir(config));
  return await withBackup(
    flags.snapshot,
    { workDir, historyRoot: config.dataDir.timelines },
    backup => withInput(config, { ...flags, snapshot: backup.path }, backup, work, needs),
  );
}

async function withInput<T>(
  config: Config,
  flags: InputFlags,
  backup: Backup | undefined,
  work: Work<T>,
  needs: Needs,
): Promise<T> {
  const context = commandContext(config);
  const endpoints = endpointsOf(flags);
  const isLive = needs.cluster || flags.fromCluster === true || endpoints !== undefined;
  // `undo` writes, which needs a quorum.
  const acceptsMinority = flags.fromCluster === true && !needs.cluster;
  const cluster = isLive ? await findCluster(context, endpoints, acceptsMinority) : undefined;
  try {
    const copiesDir = flags.workDir ?? (await defaultWorkDir(config));
    using workspace = await Workspace.create({
      parent: flags.workDir ?? needs.workDir ?? copiesDir,
      historyRoot: flags.fromWal === undefined ? config.dataDir.timelines : undefined,
      // Unpacking a backup installs a handler, which has consumed any Ctrl-C up to this point.
      signal: AbortSignal.any([cleanUpSignal(), ...(backup ? [backup.interrupted] : [])]),
    });
    using resources = new DisposableStack();
    const downloads: Session['downloads'] = new Map();
    const session: Session = { context, workspace, needs, resources, copiesDir, downloads };
    const tried: HistoryInput[] = [];
    let ownRevisions: Promise<HistoryInput> | undefined;
    const inputOf = (opened: Opened, live: LiveCluster | undefined): HistoryInput => ({
      ...session,
      ...selectTimelines(withBackupName(opened, backup), live, flags),
      ...(opened.confirmKey && { confirmKey: opened.confirmKey }),
      givenBackup: backup,
      cluster: live,
      isPartial: false,
      readCluster: () => {
        ownRevisions ??= clusterTimelines(required(live, 'a cluster'), session).then(own =>
          inputOf(own, live),
        );
        return ownRevisions;
      },
    });
    const run = (opened: Opened, live: LiveCluster | undefined): Promise<T> => {
      const input = inputOf(opened, live);
      tried.push(input);
      return work(input);
    };
    const result = await runWithFallback(flags, session, cluster, run)
      .catch(error => runOnPart(needs.acceptsPart ? tried : [], work, error))
      .catch(async (error: unknown) => {
        if (isOutOfRange(error)) await deleteUselessDownloads(session, flags);
        throw tried[0]?.origin.kind === 'history' ? withArchiveAdvice(error, config) : error;
      });
    if (needs.isLast) await deleteDownloads(session, flags);
    return result;
  } catch (cause) {
    if (cause instanceof SyncerError || systemCode(cause) === undefined) throw cause;
    throw new SyncerError('DATA_DIR', errorText(cause), {}, { cause });
  }
}

function withArchiveAdvice(error: unknown, config: Config): unknown {
  const { code, message, details } = toSyncerError(error);
  const advice = adviseArchive(config);
  const isShort = ['HISTORY_RANGE', 'HISTORY_DAMAGED'].includes(code) && !details.isAmbiguous;
  if (advice === undefined || !isShort) return error;
  return new SyncerError(code, `${message}\n${advice}`, details, { cause: error });
}

/** An unpacked copy is deleted when the command ends, so the output names its archive instead. */
function withBackupName(opened: Opened, backup: Backup | undefined): Opened {
  if (backup === undefined) return opened;
  const rename = (text: string): string => text.replaceAll(backup.path, () => backup.name);
  const { origin, timelines } = opened;
  return {
    origin: {
      ...origin,
      ...(origin.path && { path: rename(origin.path) }),
      snapshot: origin.snapshot && rename(origin.snapshot),
      damage: origin.damage && rename(origin.damage),
    },
    timelines: timelines.map(each =>
      each.assumption ? { ...each, assumption: rename(each.assumption) } : each,
    ),
  };
}

/** A download takes the name of an equal copy, which may be the file that the operator has named. */
async function deleteDownloads({ downloads }: Session, { snapshot }: InputFlags): Promise<void> {
  if (snapshot !== undefined) downloads.delete(resolve(snapshot));
  for (const path of downloads.keys()) await rm(path, { force: true });
}

/**
 * Deletes the downloads that lack the selected revisions, unless they have replaced earlier copies. With
 * --from-cluster, the operator has asked for the download, and may still need it to continue a backup. It
 * is then deleted only if the selection begins after its end.
 */
async function deleteUselessDownloads(
  { downloads, needs: { firstRevision = 0 } }: Session,
  { fromCluster }: InputFlags,
): Promise<void> {
  for (const [path, { newest, replacesCopies }] of downloads) {
    if (replacesCopies || (fromCluster && firstRevision <= newest.to)) continue;
    await rm(path, { force: true });
    printNote(`deleted ${path}, because it lacks the selected revisions`);
  }
}

async function runWithFallback<T>(
  flags: InputFlags,
  session: Session,
  known: LiveCluster | undefined,
  run: (opened: Opened, cluster: LiveCluster | undefined) => Promise<T>,
): Promise<T> {
  const { context, needs } = session;
  const { config } = context;
  if (asksForArchive(flags))
    return await run(await openArchive(config, flags, session.workspace, session.resources), known);
  if (flags.fromCluster && known) return await run(await clusterTimelines(known, session), known);
  let opened: Opened | undefined;
  try {
    opened = await openTimelines(flags, session);
    if (known && flags.snapshot !== undefined && endsEarly(opened.timelines, known, needs))
      opened = await continueSnapshot(await copyAt(flags.snapshot), known, session);
    return await run(opened, known);
  } catch (error) {
    const { code, message, details } = toSyncerError(error);
    const needsLog = details.isAmbiguous || LOG_FLAGS.some(name => flags[name] !== undefined);
    const isRaw = (flags.fromWal ?? flags.snapshot) !== undefined;
    const hasCluster = !needsLog && (known !== undefined || namesCluster(config));
    const gapDamage = SHORTAGES.includes(code) ? opened?.damage : undefined;
    const damage = code === 'HISTORY_DAMAGED' && !isRaw ? message : gapDamage;
    if (damage !== undefined) {
      const ids = flags.timeline === undefined ? (opened?.timelines.map(({ id }) => id) ?? []) : [];
      const text = [
        damage,
        ...(ids.length > 1
          ? [`To read only one of the timelines ${ids.join(', ')}, add --timeline.`]
          : []),
        ...(hasCluster
          ? ['To read the revisions that etcd still has instead, add --from-cluster.']
          : []),
      ].join('\n');
      throw new SyncerError('HISTORY_DAMAGED', text, details, { cause: error });
    }
    if (!hasCluster) throw error;
    const lacksHistory = config.historyRetention > 0 && !isRaw && opened?.origin.kind !== 'history';
    if (!SHORTAGES.includes(code) || (needs.requiresHistory && lacksHistory)) throw error;
    try {
      const cluster = known ?? (await findCluster(context, undefined));
      const newest = opened?.timelines.at(-1);
      if (newest && !modeFacts(config).sharesRevisions && !isOriginOf(cluster, newest))
        throw new Error(`${describeCluster(cluster)} has other revisions; see --from-cluster`);
      requireReached(cluster, needs);
      printNote(`${message}\nReading the cluster's own revisions instead.`);
      return await run(await clusterTimelines(cluster, session), cluster);
    } catch (cause) {
      const isShort = !(cause instanceof SyncerError) || SHORTAGES.includes(cause.code);
      if (!isShort || opened === undefined) throw cause;
      const text = `${message}\nThe cluster cannot help either: ${errorText(cause)}`;
      throw new SyncerError(code, text, {}, { cause });
    }
  }
}

/** Throws for a revision that the cluster has not reached, so that a typing error costs no download. */
function requireReached(cluster: LiveCluster, { firstRevision = 0 }: Needs): void {
  if (cluster.revision === undefined || firstRevision <= cluster.revision) return;
  const text = `revision ${firstRevision} is after the end of ${describeCluster(cluster)}, which is at revision ${cluster.revision}`;
  throw new SyncerError('HISTORY_RANGE', text);
}

function isOutOfRange(error: unknown): boolean {
  return toSyncerError(error).code === 'HISTORY_RANGE';
}

/** Runs `work` on the first input that has a part of the selection, or else throws `failure`. */
async function runOnPart<T>(
  inputs: readonly HistoryInput[],
  work: Work<T>,
  failure: unknown,
): Promise<T> {
  if (!isOutOfRange(failure)) throw failure;
  for (const input of inputs) {
    try {
      return await work({ ...input, isPartial: true });
    } catch (error) {
      if (!isOutOfRange(error)) throw error;
    }
  }
  throw failure;
}

/** True for a snapshot alone, if its cluster has later revisions that are selected. */
function endsEarly([timeline]: readonly Timeline[], cluster: LiveCluster, needs: Needs): boolean {
  if (timeline?.clusterId !== 0n || !isOriginOf(cluster, timeline)) return false;
  return (timeline.rowsUpTo ?? 0) < Math.min(needs.revision ?? 0, cluster.revision ?? 0);
}

async function continueSnapshot(
  given: ClusterCopy,
  cluster: LiveCluster,
  session: Session,
): Promise<Opened> {
  printNote(`the snapshot ends at revision ${given.to}. Reading the later ones from the cluster.`);
  try {
    return await clusterTimelines(cluster, session, given);
  } catch (cause) {
    if (!(cause instanceof SyncerError)) throw cause;
    const text = `${cause.message}\nTo read only the snapshot, select revisions up to ${given.to} with --revisions.`;
    throw new SyncerError(cause.code, text, {}, { cause });
  }
}

/** Returns the cluster's present revisions, after those of its earlier snapshots. */
async function clusterTimelines(
  cluster: LiveCluster,
  { workspace, copiesDir, downloads, needs }: Session,
  given?: ClusterCopy,
): Promise<Opened> {
  const { clusterId } = cluster;
  using download = await Workspace.create({ parent: copiesDir, historyRoot: undefined });
  const file = await downloadCluster(cluster, download.dir, workspace);
  const { newest, earlier, skipped, replacesCopies } = await keepCopy(file, clusterId, copiesDir);
  downloads.set(newest.path, { newest, replacesCopies });
  for (const reason of skipped) printNote(`${reason}, so it is not used`);
  const copies: ClusterCopy[] = [];
  for (const copy of given && given.from < newest.from ? [...earlier, given] : earlier) {
    const { conflict, isConfirmed } = await compareSnapshots(copy.path, newest.path);
    if (conflict === undefined) {
      copies.push(isConfirmed ? copy : { ...copy, assumption: await assumeUnrestored(copy) });
      continue;
    }
    const text = `${copy.path} is from before the cluster was restored or rebuilt (${conflict})`;
    if (copy === given) throw new SyncerError('HISTORY_OTHER_CLUSTER', text);
    printNote(`${text}, so it is not used`);
  }
  copies.push(newest);
  for (const { path, from, to } of copies.filter(copy => copy.path !== given?.path))
    printNote(`revisions ${from} to ${to} are safe from compaction in ${path}`);
  const fate = needs.isLast ? 'a complete undo deletes the newest' : 'delete it when you are done';
  printNote(`such a file holds all values, so ${fate}`);
  const origin: Origin = {
    kind: 'cluster',
    path: newest.path,
    snapshot: given?.path,
    may_be_behind: cluster.lacksQuorum,
  };
  return { origin, timelines: await timelinesOf(copies, clusterId) };
}

async function assumeUnrestored({ path }: ClusterCopy): Promise<string> {
  const { mtimeMs } = await stat(path);
  const age = formatSeconds(Math.max(0, Date.now() - mtimeMs) / 1_000);
  return `the cluster has not been restored since ${path} was saved, ${age} ago. That could not be verified`;
}

/** True for a service's history that has not been extended up to the start of this command. */
export function hasStopped({ endMs }: Timeline): boolean {
  return endMs !== undefined && performance.timeOrigin - endMs >= STALE_MS;
}

/** True if the service is extending the timeline with this cluster's writes. */
export function isRecordedFrom({ clusterId, primary }: LiveCluster, timeline: Timeline): boolean {
  const { endMs = 0, endsInGap, isContinued } = timeline;
  const isFresh = performance.timeOrigin - endMs < STALE_MS && endMs <= Date.now();
  return (
    isFresh &&
    !endsInGap &&
    !isContinued &&
    primary === 'source' &&
    clusterId === timeline.clusterId
  );
}

/** Says so if the cluster has later writes than the input, which ends at `revision`. */
export function describeLag(
  { cluster }: Pick<HistoryInput, 'cluster'>,
  timeline: Timeline,
  revision: number,
): string | undefined {
  if (cluster === undefined) return undefined;
  if (!isOriginOf(cluster, timeline))
    return `the input has none of the writes made in cluster ${cluster.clusterId.toString(16)}`;
  if ((cluster.revision ?? 0) <= revision) return undefined;
  return `the input ends at revision ${revision}, and the cluster has reached ${cluster.revision}`;
}

/**
 * For a command that has read the input to its end.
 *
 * @param end undefined if the revision at which the input ends is not known
 * @param timeMs defaults to the start of this command
 */
export function warnOfLaterWrites(
  input: HistoryInput,
  end: { readonly timeline: Timeline; readonly revision: number } | undefined,
  timeMs = performance.timeOrigin,
): void {
  const { endMs = timeMs, isArchived } = input.timelines.at(-1) ?? {};
  const lag = end && describeLag(input, end.timeline, end.revision);
  const stop = `${isArchived ? 'the archive ends' : 'recording stopped'} at ${new Date(endMs).toISOString()}`;
  const reason = lag ?? (timeMs - endMs < STALE_MS ? undefined : stop);
  if (reason !== undefined)
    print(
      process.stderr,
      `warning: ${reason}, so later writes may be missing. --from-cluster reads those that etcd still has\n`,
    );
}

/** Returns the lines of a warning; none if every outcome is certain. */
export function describeUncertainty({ count, entries }: Uncertainty): string[] {
  if (count === 0) return [];
  return [
    `Warning: this result depends on ${formatEntries(count)} with an uncertain outcome${count > entries.length ? '. The latest' : ''}:`,
    ...entries.map(
      ({ index, revision, reason }) =>
        `  index ${index}, revision ${revision}: ${printable(reason)}`,
    ),
  ];
}

async function openTimelines(
  flags: InputFlags,
  { context: { config }, workspace, needs, resources }: Session,
): Promise<Opened> {
  const { fromWal, snapshot, bumpRevision } = flags;
  const isRaw = fromWal !== undefined || snapshot !== undefined;
  const path = config.dataDir.timelines;
  let damage: string | undefined;
  const stored = isRaw ? [] : await readTimelines(path, workspace, reason => (damage ??= reason));
  if (stored.length > 0) return { origin: { kind: 'history', path }, timelines: stored, damage };
  if (!isRaw && config.archive !== undefined)
    return await openArchive(config, flags, workspace, resources);
  const facts = { min_lease_ttl: minLeaseTtlOf(config), eras: [], readings: [] };
  const backup = snapshot === undefined ? undefined : { path: snapshot, bump: bumpRevision };
  if (fromWal !== undefined)
    return await openMemberFiles(fromWal, { backup, goal: needs.goal, facts, hash: hashPasswords });
  const log = await localLog(config);
  try {
    const origin: Origin = { kind: 'log', path: config.dataDir.log, snapshot };
    if (log !== undefined) return { origin, timelines: [await rawTimeline(log, backup, facts)] };
  } catch (error) {
    if (snapshot === undefined || toSyncerError(error).code !== 'HISTORY_NO_BASE') throw error;
    printNote(`${errorText(error)}\nReading the snapshot alone.`);
  }
  if (snapshot !== undefined)
    return {
      origin: { kind: 'snapshot', path: snapshot },
      timelines: [await snapshotTimeline(snapshot)],
    };
  const text = `${config.dataDir} has no history and no raft log. To read the revisions that etcd still has, pass --from-cluster and --endpoints`;
  throw new SyncerError('HISTORY_NO_BASE', text);
}

async function localLog({ dataDir }: Config): Promise<RawLog | undefined> {
  const clusterId = await dataDir.clusterId();
  if (clusterId === undefined) return undefined;
  const memberId = (await dataDir.identity.read())?.memberId;
  return await unlessMissing(openLocalLog(dataDir.log, { clusterId, memberId }));
}

function withVersion(timeline: Timeline, version: string | undefined): Timeline {
  if (version === undefined) return timeline;
  const open: Timeline['open'] = async (base, hash) => {
    const input = await timeline.open(base, hash);
    return { ...input, facts: { ...input.facts, eras: [{ after: 0, versions: [version] }] } };
  };
  return { ...timeline, open };
}

function selectTimelines(
  { origin, timelines: all, highestRevision = 0 }: Opened,
  cluster: LiveCluster | undefined,
  { timeline: wanted, etcdVersion }: InputFlags,
): Pick<HistoryInput, 'origin' | 'timelines' | 'highestRevision'> {
  const selected = all.filter(({ id }) => wanted === undefined || id === wanted);
  if (selected.length === 0) {
    const text = `there is no timeline ${wanted}, only ${all.map(({ id }) => id).join(', ')}`;
    throw new SyncerError('HISTORY_RANGE', text);
  }
  for (const { assumption } of selected)
    if (assumption !== undefined) printNote(`the results are right only if ${assumption}`);
  const ends = all.map(each => upperBound(each, 'revision'));
  return {
    origin,
    timelines: selected.map(each => withVersion(each, etcdVersion)),
    highestRevision: Math.max(cluster?.revision ?? 0, highestRevision, ...ends),
  };
}
