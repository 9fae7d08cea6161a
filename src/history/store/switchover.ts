import * as z from 'zod';
import type { Member } from '../../base/model/changes.ts';
import type { Position } from '../../base/model/position.ts';
import { HEX_ID, NATURAL } from '../../base/util/stored-json.ts';
import { AtomicFile } from '../../storage/data-dir/atomic-file.ts';

const FORMAT = 1;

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
  format: z.literal(FORMAT),
  from_term: NATURAL,
  members: z.array(z.object({ id: HEX_ID, is_learner: z.boolean() })),
});

/** A replay needs only the members' number and roles. */
export function switchoverFile(path: string): AtomicFile<StoredSwitchover> {
  return new AtomicFile<StoredSwitchover>(path, {
    parse: text => {
      const stored = STORED.safeParse(JSON.parse(text)).data;
      if (stored === undefined) throw new Error(`it is not a switchover of format ${FORMAT}`);
      const members = stored.members.map(({ id, is_learner: isLearner }) => ({
        id,
        isLearner,
        name: '',
        peerUrls: [],
        clientUrls: [],
      }));
      return { fromTerm: stored.from_term, members };
    },
    print: ({ fromTerm, members }) => {
      const stored = members.map(each => ({
        id: each.id.toString(16),
        is_learner: each.isLearner,
      }));
      return `${JSON.stringify({ format: FORMAT, from_term: fromTerm, members: stored })}\n`;
    },
  });
}
