import * as z from 'zod';
import type { FileFormat } from './atomic-file.ts';

const ID = z.string().regex(/^[0-9a-f]{1,16}$/);
const LISTING = z.object({
  clusterId: ID,
  /** The member that answered. */
  memberId: ID,
  members: z
    .array(
      z.object({
        id: ID,
        name: z.string(),
        url: z.string().optional(),
        is_learner: z.literal(true).optional(),
      }),
    )
    .readonly(),
});
const STORED = z.object({ format: z.literal(1), endpoints: z.record(z.string(), LISTING) });

/** The members of a cluster, as one endpoint listed them. */
export type Listing = z.infer<typeof LISTING>;

/** By endpoint. */
export type MemberNames = Readonly<Record<string, Listing>>;

export const MEMBER_NAMES_FORMAT: FileFormat<MemberNames> = {
  parse: text => {
    const fields = STORED.safeParse(JSON.parse(text)).data;
    if (fields === undefined) throw new Error('it does not contain valid member lists');
    return fields.endpoints;
  },
  print: endpoints => `${JSON.stringify({ format: 1, endpoints }, null, 2)}\n`,
};
