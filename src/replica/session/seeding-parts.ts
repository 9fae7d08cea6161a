import type { RunContext } from '../../config/context.ts';
import { type TransferPolicy, transferPolicyOf } from '../../download/transfer-policy.ts';
import { type PeerHttp, peerHeaders } from '../../transport/peer-http.ts';
import type { StandbyCluster } from '../member-lists/standby-cluster.ts';
import type { ClientPortsOptions } from '../peer/client-ports.ts';
import { Seeder, type SeederOptions } from '../seeding/seeder.ts';
import type { SiteLocator } from '../seeding/site-locator.ts';
import { SnapshotSender } from '../seeding/snapshot-sender.ts';
import { WatchReset, type WatchResetOptions } from '../seeding/watch-reset.ts';

interface SeedingOptions
  extends Omit<SeederOptions, 'sender' | 'policy' | 'standbyPolicy' | 'logger'> {
  readonly cluster: StandbyCluster;
  /** The client for the standby's peer ports. */
  readonly http: PeerHttp;
  readonly sites: SiteLocator;
  readonly serverVersion: () => string | undefined;
  readonly clientPorts: () => ClientPortsOptions;
  readonly seenRevision: () => number | undefined;
  readonly plan: WatchResetOptions['plan'];
}

interface SeedingParts {
  readonly seeder: Seeder;
  /** The seeder's. */
  readonly sender: SnapshotSender;
  readonly watchReset: WatchReset;
  /** For transfers from and to the standby. */
  readonly standbyPolicy: TransferPolicy;
}

/** Creates the parts of a session that send snapshots, as the leading virtual member. */
export function createSeedingParts(context: RunContext, options: SeedingOptions): SeedingParts {
  const { cluster, http, sites, serverVersion, clientPorts, clusterVersion, signal } = options;
  const { dir } = options.snapshots;
  const [{ id, peerUrls }] = cluster.virtual;
  const identity = { clusterId: cluster.clusterId, memberId: id, peerUrls };
  const headers = (): Record<string, string> => peerHeaders(identity, serverVersion() ?? '3.5.0');
  const policy = transferPolicyOf(context, () => sites.isLocal('source'));
  const standbyPolicy = transferPolicyOf(context, () => sites.isLocal('destination'));
  const { limiter } = standbyPolicy;
  const sending = { dir, http, from: id, headers, signal };
  const sender = new SnapshotSender({ ...sending, limiter }, 'for-standby');
  return {
    seeder: new Seeder({ ...options, sender, policy, standbyPolicy }),
    sender,
    standbyPolicy,
    watchReset: new WatchReset(context, {
      clientPorts,
      file: context.config.dataDir.standbySnapshot,
      dir,
      sender: new SnapshotSender(sending, 'watch-reset'),
      clusterVersion,
      seenRevision: options.seenRevision,
      plan: options.plan,
      signal,
    }),
  };
}
