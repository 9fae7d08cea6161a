import type { AppliedState } from '../etcd/applied-state.ts';
import type { ModelMember } from '../etcd/member.ts';
import type { Cluster, World } from './world.ts';

export const PRIMARY_KEY = '__etcd_syncer__/primary/a000-b000';

function recordIn({ store }: AppliedState): { epoch: number; primary?: string } {
  return JSON.parse(store.get(PRIMARY_KEY)?.value ?? '{"epoch":0}');
}

/** Checks the primary record, as a reader that never forgets an epoch would see it. */
export class PrimaryRecords {
  #highest = 0;

  written({ name, state }: ModelMember, before: AppliedState): void {
    const { epoch } = recordIn(state);
    if (epoch <= recordIn(before).epoch) throw new Error(`${name} did not raise the epoch`);
    this.#highest = Math.max(this.#highest, epoch);
  }

  converged({ members, clusters: [first] }: World, { id }: Cluster): void {
    for (const { name, state } of members) {
      const { epoch, primary = first.id.toString(16) } = recordIn(state);
      if (primary !== id.toString(16)) throw new Error(`the record at ${name} names the standby`);
      if (epoch < this.#highest) throw new Error(`${name} has gone back to an older epoch`);
    }
  }
}
