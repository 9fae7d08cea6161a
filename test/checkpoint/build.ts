import { INITIAL_POLICY } from '../../src/checkpoint/policy.ts';
import { REPLICATING } from '../../src/checkpoint/stage.ts';
import type { Checkpoint, Policy, Seeding, SeedingProgress } from '../../src/checkpoint/types.ts';

/** Fields of a checkpoint, and single fields of its policy. */
export type CheckpointFields = Partial<Checkpoint> & Partial<Policy>;

/** Returns a replicating pair's checkpoint with these fields. */
export function checkpointWith(fields: CheckpointFields = {}): Checkpoint {
  const entries = Object.entries(fields);
  const ofPolicy = Object.fromEntries(entries.filter(([name]) => name in INITIAL_POLICY));
  return {
    clusterId: 1n,
    index: 1,
    term: 1,
    revision: 1,
    writer: 'w',
    partsDone: 0,
    stage: REPLICATING,
    ...Object.fromEntries(entries.filter(([name]) => !(name in INITIAL_POLICY))),
    policy: { ...INITIAL_POLICY, ...fields.policy, ...ofPolicy },
  };
}

export function seedingAt(progress: SeedingProgress, more: Partial<Seeding> = {}): Seeding {
  return { kind: 'seeding', progress, ...more };
}
