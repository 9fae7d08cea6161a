import { join } from 'node:path';
import type { Context } from '../../config/context.ts';
import { standbyFilesOf } from '../../config/load.ts';
import { formatId } from '../../transport/peer-http.ts';
import { isVirtual } from '../cluster/standby-cluster.ts';
import { type AdoptRequest, describeContents, type Origin } from '../core/adoption-guards.ts';
import { withStandbyPeers } from '../membership/locate-standby.ts';
import { openPeerClient, type PeerClient } from '../peer/peer-client.ts';
import { adoptionFile } from '../records/adoption-record.ts';
import { withStoredDirection } from '../records/direction.ts';
import { knownClustersFile, urlsOf } from '../records/known-clusters.ts';
import { detectStage } from './detect.ts';
import { ownLearners } from './own-learners.ts';
import { type AdoptionPlan, planAdoption } from './plan.ts';
import { lockStopped, refuse, refuseDuringOperation } from './refusals.ts';
import { Adoption } from './steps.ts';

/* `etcd-syncer adopt`: the adoptions that `run` does not take upon itself. */

const NEVER = new AbortController().signal;
/** The checks are repeated if the confirmation has taken longer than this. */
const RECHECK_MS = 100;

/** The result of `adopt --json`. */
export interface AdoptReport {
  readonly source: { readonly cluster_id: string; readonly revision: number };
  readonly destination: {
    readonly cluster_id: string;
    readonly revision: number;
    readonly members: readonly string[];
    readonly origin: Origin;
    /** Absent if it is empty. */
    readonly contents?: string | undefined;
  };
  readonly virtual_members: readonly string[];
  readonly warnings: readonly string[];
  readonly adopted: boolean;
  /** The snapshot of the destination's former data. */
  readonly saved?: string;
}

export interface AdoptOptions extends AdoptRequest {
  readonly dryRun?: boolean | undefined;
  /** Called before any change. It throws to decline. */
  readonly confirm: (plan: AdoptReport) => Promise<void>;
  /** Rolls the adoption back. */
  readonly signal: AbortSignal;
}

/** @param given with the configuration as the operator wrote it */
export async function adoptDestination(
  given: Context,
  options: AdoptOptions,
): Promise<AdoptReport> {
  const { dryRun, confirm, signal } = options;
  await using _ = dryRun ? undefined : await lockStopped(given.config.dataDir);
  await refuseDuringOperation(given.config.dataDir);
  const directed = { ...given, config: await withStoredDirection(given.config) };
  using peers = await openPeerClient(standbyFilesOf(directed.config), given.logger);
  const interrupted = await adoptionFile(given.config.dataDir).read();
  refuse(dryRun && interrupted && 'an adoption is unfinished: `adopt` or `run` ends it');
  if (interrupted) await new Adoption(directed, interrupted, peers, signal).run();

  const context = await withStandbyPeers(directed);
  let plan = await makePlan(context, peers, options);
  const report = await reportOf(context, plan);
  if (dryRun) return report;
  const askedMs = performance.now();
  await confirm(report);
  if (performance.now() - askedMs > RECHECK_MS) plan = await makePlan(context, peers, options);
  if (directed.config.standbyPeers.length === 0) await rememberStandby(context, plan);

  signal.throwIfAborted();
  const adoption = new Adoption(context, plan.record, peers, NEVER);
  signal.addEventListener('abort', () => void adoption.runner.abort(signal.reason));
  refuse(!(await adoption.run()) && 'another etcd-syncer is adopting the destination');
  const saved = options.overwrite !== undefined && join(adoption.folder, 'snapshot.db');
  return { ...report, adopted: true, ...(saved && { saved }) };
}

async function makePlan(
  context: Context,
  peers: PeerClient,
  { signal, overwrite, force }: AdoptOptions,
): Promise<AdoptionPlan> {
  const { kind, view } = await detectStage(context, peers.http);
  refuse(
    kind !== 'ordinary' &&
      !view.members.some(isVirtual) &&
      'the destination has its virtual members already: start `etcd-syncer run`, which seeds it',
  );
  return await planAdoption(context, { view, peers, request: { overwrite, force }, signal });
}

/** A fenced cluster may no longer list its members at --dest-endpoints. */
async function rememberStandby({ config }: Context, { record }: AdoptionPlan): Promise<void> {
  const { clusterId, real: members } = record.cluster;
  const standby = { clusterId, members, retiredUrls: [], foundAt: config.destEndpoints };
  await knownClustersFile(config.dataDir).write({ standby });
}

async function reportOf(context: Context, plan: AdoptionPlan): Promise<AdoptReport> {
  const { record, source, destination } = plan;
  const { contents, origin } = destination;
  const own = await ownLearners(context, source.members);
  const other = source.members.find(member => member.isLearner && !own.includes(member));
  const warnings = [
    other &&
      `the source has a learner that is not this data directory's, ${formatId(other.id)}: if it is another instance's, run \`etcd-syncer leave\` there`,
    contents.revision > source.revision &&
      `the destination's revision falls from ${contents.revision} to ${source.revision}: restart any client that has used it`,
  ];
  return {
    source: { cluster_id: formatId(source.clusterId), revision: source.revision },
    destination: {
      cluster_id: formatId(destination.clusterId),
      revision: contents.revision,
      members: record.cluster.real.map(({ name }) => name),
      origin,
      contents: describeContents(contents),
    },
    virtual_members: urlsOf(record.cluster.virtual, 'peerUrls'),
    warnings: warnings.filter(text => typeof text === 'string'),
    adopted: false,
  };
}
