import type { Promoted } from '../../../src/checkpoint/types.ts';
import { YES } from '../../../src/clusters/overwrite/answer.ts';
import { requirePermit } from '../../../src/clusters/overwrite/gate.ts';
import { checkpointWith } from '../../checkpoint/build.ts';

const checkpoint = checkpointWith({ clusterId: 1n, index: 0, term: 0, revision: 1 });
const promoted = { ...checkpoint, stage: { kind: 'promoted' } as Promoted };
const clusterId = 2n;
const history = { continuity: { kind: 'log' } } as const;

/** For tests of the functions behind the gate. */
export const PERMITS = {
  comparison: requirePermit({ kind: 'comparison', checkpoint, history, majority: YES }, 'INTERNAL'),
  keyRepair: requirePermit({ kind: 'key-repair', checkpoint, isConsistent: true }, 'INTERNAL'),
  promotion: requirePermit({ kind: 'promotion', clusterId, checkpoint: promoted }, 'INTERNAL'),
  undo: requirePermit(
    { kind: 'undo', clusterId, undoes: 'rehearsal', recordedPromotion: 'same' },
    'INTERNAL',
  ),
};
