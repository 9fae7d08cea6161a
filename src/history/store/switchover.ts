import * as z from 'zod';
import type { Member } from '../../base/model/changes.ts';
import type { Position } from '../../base/model/position.ts';
import { HEX_ID, NATURAL } from '../../base/util/stored-json.ts';
import { AtomicFile, jsonFormat } from '../../storage/data-dir/atomic-file.ts';

/** A switchover in replica mode: two clusters have the same data at these positions of their logs. */
export interface Switchover {
  readonly from: Position & { readonly clusterId: bigint };
  readonly to: Position & { readonly clusterId: bigint };
  /** The members of the new source at its position. */
  readonly members: readonly Member[];
}

/** What a timeline stores about the switchover that began it. The indexes are in the file's name. */
export interface StoredSwitchover extends Pick<Switchover, 'members'> {
  /** Of the previous timeline's last entry. */
  readonly fromTerm: number;
}

const STORED = z.object({
  from_term: NATURAL,
  members: z.array(z.object({ id: HEX_ID, is_learner: z.boolean() })),
});

/** A replay needs only the members' number and roles. */
export function switchoverFile(path: string): AtomicFile<StoredSwitchover> {
  const schema = STORED.transform(
    ({ from_term, members }): StoredSwitchover => ({
      fromTerm: from_term,
      members: members.map(({ id, is_learner: isLearner }) => ({
        id,
        isLearner,
        name: '',
        peerUrls: [],
        clientUrls: [],
      })),
    }),
  );
  const format = jsonFormat(1, schema, ({ fromTerm, members }) => ({
    from_term: fromTerm,
    members: members.map(({ id, isLearner }) => ({ id, is_learner: isLearner })),
  }));
  return new AtomicFile(path, format);
}
