import { type ClusterView, type Following, unseen } from '../../../src/clusters/primary/decide.ts';
import type { PrimaryRecord } from '../../../src/clusters/primary/record.ts';

export const [A, B, C] = [0xan, 0xbn, 0xcn];

export function names(
  primary: bigint,
  standby: bigint,
  epoch: number,
  more: Partial<PrimaryRecord> = {},
): PrimaryRecord {
  return { primary, standby, epoch, cause: 'promotion', isOpen: true, ...more };
}

export function follows(source: bigint, state: Following['state'] = 'following'): Following {
  return { source, state };
}

export function at(id: bigint, ...facts: (PrimaryRecord | Following)[]): ClusterView {
  return {
    ...unseen(id),
    records: facts.filter(each => 'epoch' in each),
    follows: facts.filter(each => 'state' in each),
  };
}
