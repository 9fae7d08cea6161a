import { YES } from '../../../src/clusters/overwrite/answer.ts';
import { requirePermit } from '../../../src/clusters/overwrite/gate.ts';
import { checkpointWith } from '../../checkpoint/build.ts';

const checkpoint = checkpointWith({ clusterId: 1n, index: 0, term: 0, revision: 1 });
const history = { continuity: { kind: 'log' } } as const;

/** For tests of the functions behind the gate. */
export const PERMITS = {
  acquire: requirePermit({ kind: 'acquire', foreignKeys: undefined }, 'INTERNAL'),
  comparison: requirePermit({ kind: 'comparison', checkpoint, history, majority: YES }, 'INTERNAL'),
  keyRepair: requirePermit({ kind: 'key-repair', checkpoint, isConsistent: true }, 'INTERNAL'),
  keyRewrite: requirePermit({ kind: 'key-rewrite', hasCheckpoint: true }, 'INTERNAL'),
  undo: requirePermit({ kind: 'undo', undoes: 'rehearsal', recordedPromotion: 'same' }, 'INTERNAL'),
};
