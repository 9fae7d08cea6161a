import * as z from 'zod';
import { HEX_ID, NATURAL } from '../../base/util/stored-json.ts';
import { AtomicFile, jsonFormat } from '../../storage/data-dir/atomic-file.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';
import type { StandbyCluster } from '../member-lists/standby-cluster.ts';
import { ADOPTION_STEPS, type AdoptionStep } from '../core/steps.ts';
import { MEMBER } from './undo-record.ts';

const KINDS = [
  /** `run` adopts an empty cluster. */
  'automatic',
  /** `adopt` does. */
  'confirmed',
  /** `adopt --overwrite` adopts an ordinary cluster with data. */
  'overwrite',
  /** `adopt --overwrite` starts again with a cluster that is a standby already. */
  'reseed',
] as const;

/** An unfinished adoption (../adopt/steps.ts), which can be resumed while the cluster has no leader. */
export interface AdoptionRecord {
  readonly kind: (typeof KINDS)[number];
  readonly sourceId: bigint;
  /** With the virtual members that it gets. */
  readonly cluster: StandbyCluster;
  /** See `neutralResponse` in core/adoption.ts. */
  readonly termLimit: number;
  /** Unix time. It names the folder for the saved data. */
  readonly startedMs: number;
  /** undefined until it is stored. */
  readonly step?: AdoptionStep | 'rolling-back' | undefined;
  /** From `preparing` on: the revision up to which the cluster may be overwritten. */
  readonly revision?: number | undefined;
}

const RECORD = z.object({
  kind: z.enum(KINDS),
  sourceId: HEX_ID,
  cluster: z.object({
    clusterId: HEX_ID,
    real: z.array(MEMBER).min(1),
    virtual: z.tuple([MEMBER], MEMBER),
  }),
  termLimit: NATURAL,
  startedMs: NATURAL,
  step: z.enum([...ADOPTION_STEPS, 'rolling-back']),
  revision: NATURAL.optional(),
});

export function adoptionFile(dataDir: DataDir): AtomicFile<AdoptionRecord> {
  return new AtomicFile(dataDir.adoption, jsonFormat<AdoptionRecord>(1, RECORD));
}
