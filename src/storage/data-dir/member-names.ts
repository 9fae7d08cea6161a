import * as z from 'zod';
import { jsonFormat } from './atomic-file.ts';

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
const STORED = z.object({ endpoints: z.record(z.string(), LISTING) });

/** The members of a cluster, as one endpoint listed them. */
export type Listing = z.infer<typeof LISTING>;

/** By endpoint. */
export type MemberNames = Readonly<Record<string, Listing>>;

export const MEMBER_NAMES_FORMAT = jsonFormat<MemberNames>(
  1,
  STORED.transform(({ endpoints }) => endpoints),
  endpoints => ({ endpoints }),
);
