import type { Configuration, ModeName } from '../base/model/configuration.ts';

/** The ways in which the modes differ for code outside them, which never asks for a mode by name. */
export interface ModeFacts {
  /** A write has the same revision at the standby as at the primary. */
  readonly sharesRevisions: boolean;
  /** The standby has every key of the primary under its own name, including the primary records. */
  readonly copiesAllKeys: boolean;
  /** The primary's certificates, logins and tokens are meant to work at the standby too. */
  readonly sharesCredentials: boolean;
  /**
   * etcd-syncer is the standby's raft leader, and seeds it with snapshots. Otherwise the standby has
   * a leader of its own, and etcd-syncer is one of its clients.
   */
  readonly leadsStandby: boolean;
  /** The standby passes logins and questions about leases on to the primary. */
  readonly forwardsLogins: boolean;
  /** The standby stores a checkpoint, which names its source and records its position and promotion. */
  readonly hasCheckpoint: boolean;
  /** Under --ha, a passive instance takes over even while the primary is down. */
  readonly takesOverWithoutSource: boolean;
}

const FACTS: Readonly<Record<ModeName, ModeFacts>> = {
  mirror: {
    sharesRevisions: false,
    copiesAllKeys: false,
    sharesCredentials: false,
    leadsStandby: false,
    forwardsLogins: false,
    hasCheckpoint: true,
    takesOverWithoutSource: true,
  },
  replica: {
    sharesRevisions: true,
    copiesAllKeys: true,
    sharesCredentials: true,
    leadsStandby: true,
    forwardsLogins: true,
    hasCheckpoint: false,
    takesOverWithoutSource: false,
  },
};

/** Returns the facts of the mode that the options, a status or a stored record name. */
export function modeFacts({ mode }: { readonly mode: ModeName }): ModeFacts {
  return FACTS[mode];
}

export function modeFactsIn(configuration: Configuration): ModeFacts {
  return configuration === 'replica' ? FACTS.replica : FACTS.mirror;
}
