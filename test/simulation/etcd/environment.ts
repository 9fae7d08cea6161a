import type { Entry } from '../../../src/etcd/wire/types.ts';
import type { Host } from '../machine/host.ts';
import type { Network } from '../machine/network.ts';
import type { AppliedState } from './applied-state.ts';
import type { ModelMember } from './member.ts';

/** A hook that throws ends the simulation with its error. */
export interface Observer {
  /** Also called for each entry that a member replays after a restart. */
  applied?(member: ModelMember, entry: Entry, before: AppliedState): void;
  elected?(member: ModelMember): void;
  /** The leader has advanced its commit index. */
  committed?(leader: ModelMember): void;
  /** The member sends or installs a snapshot. */
  snapshotNeeded?(member: ModelMember): void;
}

/** What the modelled clusters need from the simulation around them. */
export interface Environment {
  readonly network: Network;
  readonly observer: Observer;
  /** Reports an event, for the trace and for faults that are aimed at it. */
  note(event: string, host: Host, detail?: string): void;
}
