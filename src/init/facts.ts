import type { ClientSurvey } from '../client-apps/survey/survey.ts';
import type { TokenKind } from '../client-apps/survey/tokens.ts';
import type { PrimaryRecord } from '../clusters/primary/record.ts';
import type { OptionPrefix } from '../config/load.ts';
import type { Config } from '../config/options.ts';
import type { WriteRate } from '../preflight/write-rate.ts';
import type { CopierStatus } from '../promotion/copier-status.ts';
import type { Identity, IdentityName } from './certificates.ts';
import type { Reach } from './endpoints.ts';
import type { Settings } from './request.ts';

/* What `init` decides from, and the form of a decision. */

export interface Contents {
  readonly version: string;
  readonly revision: number;
  readonly wasWritten: boolean;
  readonly hasKeys: boolean;
  readonly isKubernetes: boolean;
  /** A program that would promote or remove etcd-syncer's members. */
  readonly manager: string | undefined;
}

export interface Cluster extends Reach {
  readonly clusterId: bigint;
  /** True if it has virtual members. Nothing else is then read from it. */
  readonly isStandby: boolean;
  /** True if it has a learner, which is how a standby follows it. */
  readonly hasStandby?: boolean;
  /** The peer URLs of its learners. */
  readonly slotUrls?: readonly string[];
  readonly hasAuth: boolean;
  /** True if the user for gateways exists, as it does when a second instance is set up. */
  readonly hasGatewayUser?: boolean;
  /** Unknown without the root role. */
  readonly contents?: Contents | undefined;
}

export interface Source extends Cluster {
  /** What its clients do; undefined if that could not be read. */
  readonly usage?: (ClientSurvey & { readonly tokens: TokenKind }) | undefined;
  readonly writeRate?: WriteRate | undefined;
  readonly copiers?: readonly CopierStatus[] | undefined;
  readonly hasDubbo?: boolean | undefined;
  /** Its primary records; undefined if they could not be read. */
  readonly records?: readonly PrimaryRecord[] | undefined;
}

export interface Promotion {
  readonly mode: Config['mode'];
  /** The source may have been promoted again since. undefined if the records conflict. */
  readonly primary: OptionPrefix | undefined;
}

export interface Destination extends Cluster {
  /** Another cluster of which it is a complete mirror. */
  readonly mirrorOf?: bigint | undefined;
  /** Set if it has taken over from this source, as when `init` is repeated after the loss of a host. */
  readonly promotion?: Promotion | undefined;
  /** True if this pair has replicated with a learner before. */
  readonly hasLearnerCheckpoint?: boolean;
  /** Describes blocking keys that did not come from this source. */
  readonly foreignKeys?: string | undefined;
  /** True if it has keys or users that do not belong to this pair. Checked only if the source has auth. */
  readonly hasOtherTenants?: boolean;
  /** Set if this pair cannot use the default. */
  readonly checkpointPrefix?: string | undefined;
  readonly maxTxnOps?: number;
  readonly maxRequestBytes?: number | undefined;
}

export interface Host {
  /** This host's addresses on the routes to each cluster's peer URLs. */
  readonly addresses: Readonly<Record<OptionPrefix, readonly string[]>>;
  /** The first of enough free ports for the learner and the virtual members. */
  readonly peerPort: number;
  readonly httpListen: string;
  readonly dataDir: string;
  /** Where the password of etcd-syncer's own user at the standby goes, if it gets one. */
  readonly standbyPasswordFile: string;
}

export interface ArchiveFacts {
  /** True if the store already has an archive of this cluster. */
  readonly isContinued: boolean;
  readonly allowsDeletes: boolean;
  /** Set if `init` has made the key pair. `path` is the private key's file. */
  readonly newKey: { readonly recipient: string; readonly path: string } | undefined;
}

/** What is known in every configuration. */
export interface BaseFacts {
  /** What the operator set. */
  readonly given: Settings;
  /** The same, parsed and with the defaults. */
  readonly config: Config;
  /** Absent for an archive without a standby. */
  readonly dest?: Destination | undefined;
  readonly archive?: ArchiveFacts | undefined;
  readonly host: Host;
  /** The files for each cluster that has a PKI folder. */
  readonly identities: Readonly<Partial<Record<IdentityName, Identity>>>;
}

/** What is known with every standby, and all that is known with ZooKeeper. */
export interface CommonFacts extends BaseFacts {
  readonly dest: Destination;
}

/** What is known with every etcd source. */
export interface SourceFacts extends BaseFacts {
  readonly source: Source;
  /** Those of a learner that the primary already has for this service. */
  readonly learnerUrls?: readonly string[] | undefined;
  /** True if a plan with a learner has failed, because the primary accepts no more of them. */
  readonly isLearnerSlotTaken?: boolean;
}

/** What is known about a pair of etcd clusters. */
export interface Facts extends SourceFacts {
  readonly dest: Destination;
  /** Why a plan for replica mode has failed its checks. */
  readonly replicaFailure?: string;
}

/** Returns the URLs of the learner to use, unless the operator has chosen others, or a watch. */
export function addedLearnerOf({
  given,
  config,
  learnerUrls,
}: SourceFacts): readonly string[] | undefined {
  const isGiven = (given.listenPeerUrls ?? given.initialAdvertisePeerUrls) !== undefined;
  return isGiven || config.source !== 'raft' ? undefined : learnerUrls;
}

export function isPair(facts: SourceFacts): facts is Facts {
  return facts.dest !== undefined;
}

/** Related settings, and the reason for them. It may explain why there are none. */
export interface Choice {
  readonly reason: string;
  /** True if the reason asks nothing of the operator. */
  readonly isRoutine?: boolean;
  readonly settings: Settings;
}
