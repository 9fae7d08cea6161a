import type { IncomingMessage } from 'node:http';
import * as z from 'zod';
import { SyncerError } from '../../base/errors/errors.ts';
import { parseBody, readJson, replyJson } from '../../base/http/reply.ts';
import { failoverWith, isFence, type PromotionOptions } from '../../promotion/options.ts';
import type { PromotionQueue } from '../operations/promotion-queue.ts';
import type { PromotionRequest, SeenRevision } from '../../promotion/types.ts';
import type { Route } from './routes.ts';

const count = z.number().int().min(0).max(Number.MAX_SAFE_INTEGER);

/** The body of POST /v1/promote. An absent option has its stored value. */
const body = z.strictObject({
  dry_run: z.boolean().default(false),
  accept_loss: z.boolean().default(false),
  check: z.boolean().default(false),
  /**
   * --bump-revision: how far to raise the destination's revision above the source's. If null, the
   * revision is raised only if that is quick. `PromotionRequest` explains the other fields.
   */
  bump_margin: count.nullish(),
  bump_limit: count.optional(),
  lease_grace: count.optional(),
  lease_grace_prefix: z.array(z.string().min(1)).optional(),
  lease_limit: count.optional(),
  keep_watches: z.boolean().optional(),
  /** `stored` is for a value from the caller's file, which does not overrule lost writes. */
  skip_compaction: z.union([z.boolean(), z.literal('stored')]).optional(),
  /** The caller has seen to the fencing. The service never runs a stored fence command. */
  fenced: z.boolean().default(false),
  rehearsal: z.boolean().default(false),
  cluster_id: z
    .string()
    .regex(/^[1-9a-f][0-9a-f]{0,15}$/)
    .optional(),
});

type Body = z.output<typeof body>;

const SEEN_REVISION = /\?seen=([0-9a-f]{1,16})-(\d{1,15})$/;

export const PROMOTE_PATH = '/v1/promote';
export const CANCEL_PROMOTION_PATH = '/v1/promote/call-off';

/**
 * POST /v1/promote starts a promotion or joins the one in progress, and /status shows its progress.
 * POST /v1/promote/call-off with the same body cancels it and returns its status.
 */
export function promotionRoutes(
  promotions: PromotionQueue,
  stored: () => PromotionOptions,
): readonly Route[] {
  return [
    {
      method: 'POST',
      path: PROMOTE_PATH,
      access: 'operator',
      handle: async (request, response) => {
        const given = parseBody(body, await readJson(request));
        requireFenced(given, stored());
        const asked = { ...requestOf(given, stored()), seen: seenIn(request) };
        await promotions.repeat(asked);
        replyJson(response, promotions.begin(asked) ?? {}, 202);
      },
    },
    {
      method: 'POST',
      path: CANCEL_PROMOTION_PATH,
      access: 'operator',
      handle: async (request, response) => {
        const given = parseBody(body, await readJson(request));
        replyJson(response, (await promotions.cancel(requestOf(given, stored()))) ?? {});
      },
    },
  ];
}

function seenIn({ url = '' }: IncomingMessage): SeenRevision | undefined {
  const [, clusterId, revision] = SEEN_REVISION.exec(url) ?? [];
  return clusterId === undefined ? undefined : { clusterId, revision: Number(revision) };
}

function requireFenced({ fenced, dry_run, rehearsal }: Body, stored: PromotionOptions): void {
  if (fenced || dry_run || rehearsal || !isFence(stored.fence_command)) return;
  const text =
    'the configuration has a fence command, which only the promote command runs: use that, or fence the primary yourself and send "fenced": true';
  throw new SyncerError('PROMOTE_FENCE_FAILED', text);
}

function requestOf(given: Body, stored: PromotionOptions): PromotionRequest {
  const { skip_compaction: skip = stored.skip_compaction } = given;
  return {
    ...failoverWith({ ...stored, ...given, skip_compaction: Boolean(skip) }),
    ...(given.skip_compaction === true && { forcesSkipCompaction: true }),
    dryRun: given.dry_run,
    acceptLoss: given.accept_loss || given.rehearsal,
    check: given.check,
    ...(given.rehearsal && { rehearsal: true }),
    ...(given.cluster_id !== undefined && { standbyId: given.cluster_id }),
  };
}

/** A gateway's revision is in the query, because an instance of 0.6.0 rejects unknown fields in the body. */
export function promotionPath(seen: SeenRevision | undefined): string {
  return seen ? `${PROMOTE_PATH}?seen=${seen.clusterId}-${seen.revision}` : PROMOTE_PATH;
}

/**
 * Builds the body for a command's request, which already takes the stored options into account.
 *
 * @param stored the options that the service would put in the place of an absent field
 */
export function promotionBody(
  request: PromotionRequest,
  stored: PromotionOptions | undefined,
): z.input<typeof body> {
  return {
    dry_run: request.dryRun,
    accept_loss: request.acceptLoss,
    check: request.check,
    bump_margin: request.bumpMargin ?? null,
    bump_limit: request.bumpLimit,
    lease_grace: request.leaseGrace,
    lease_grace_prefix: [...(request.leaseGracePrefixes ?? [])],
    lease_limit: request.leaseLimit,
    keep_watches: request.keepWatches === true,
    skip_compaction: request.skipCompaction ? skipField(request, stored) : false,
    fenced: true,
    rehearsal: request.rehearsal,
    cluster_id: request.standbyId,
  };
}

/** Avoids `stored` where it can, because an active instance of 0.6.0 rejects that value. */
function skipField(request: PromotionRequest, stored?: PromotionOptions): Body['skip_compaction'] {
  if (request.forcesSkipCompaction) return true;
  return stored?.skip_compaction ? undefined : 'stored';
}
