import { FROM_KEY } from '../../base/model/ranges.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import { sourceCluster } from '../../clusters/cluster.ts';
import type { FailbackEvidence } from '../../clusters/overwrite/evidence.ts';
import { findObjection } from '../../clusters/overwrite/guard.ts';
import { readClusterView } from '../../clusters/primary/read.ts';
import type { Context } from '../../config/context.ts';
import type { Config } from '../../config/options.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { readHeader } from '../../etcd/client/header.ts';
import { OUTDATED_ACTION } from '../../server/status/verdict/outdated-verdict.ts';
import { failbackRefused } from '../core/admission.ts';
import { wasLedSince } from '../core/terms.ts';
import { readAtAnyMember } from '../peer/any-member.ts';
import { openPeerClient, sourcePeerSettings } from '../peer/peer-client.ts';
import type { SwitchoverPlan } from '../records/switchover-record.ts';

interface FailbackTarget {
  readonly plan: SwitchoverPlan;
  /** The configuration of the direction after the failback. */
  readonly nextConfig: Config;
  /** A term that the old source had when it was last known to be that; undefined if there is none. */
  readonly knownTerm: number | undefined;
  readonly signal: AbortSignal;
}

/** Throws FAILBACK_REFUSED if the guard objects, and another error if a cluster cannot be read. */
export async function guardFailback(
  context: Context,
  target: FailbackTarget,
  isConfirmed = false,
): Promise<void> {
  const objection = findObjection(await readFailbackEvidence(context, target), isConfirmed);
  if (objection === undefined) return;
  const remedy =
    objection.kind === 'unproven'
      ? 'If no client depends on it, repeat the command with --common-revision=0'
      : OUTDATED_ACTION;
  throw failbackRefused(`${objection.reason}. ${remedy}`);
}

/** Asks both clusters which is the primary, for the guard. Throws unless both have a leader. */
async function readFailbackEvidence(
  context: Context,
  { plan, nextConfig, knownTerm, signal }: FailbackTarget,
): Promise<FailbackEvidence> {
  const { config, logger } = context;
  using peers = await openPeerClient(sourcePeerSettings(config), logger);
  using promoted = await sourceCluster({ ...context, config: nextConfig }).connect({
    clusterId: plan.standby.clusterId,
  });
  const ports = { members: plan.source.real, http: peers.http, peerTls: peers.tls, isSource: true };
  const readOld = (client: EtcdClient) =>
    Promise.all([readClusterView(client, config.checkpointPrefix), readHeader(client, FROM_KEY)]);
  const [[source, { term }], destination] = await Promise.all([
    readAtAnyMember(context, ports, readOld, signal),
    orAborted(readClusterView(promoted, config.checkpointPrefix), signal),
  ]);
  const wasLed = knownTerm !== undefined && wasLedSince(knownTerm, term);
  return { kind: 'failback', pair: { source, destination }, wasLed };
}
