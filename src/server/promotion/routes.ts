import type { IncomingMessage } from 'node:http';
import * as z from 'zod';
import { RequestError, readJson, replyJson } from '../../base/http/reply.ts';
import type { Route } from '../http/routes.ts';
import type { PromotionQueue } from './queue.ts';
import { defaultBumpLimit, LEASE_LIMIT_SECONDS, type PromotionRequest } from './types.ts';

const count = z.number().int().min(0).max(Number.MAX_SAFE_INTEGER);

/** The body of POST /v1/promote. */
const body = z.strictObject({
  dry_run: z.boolean().default(false),
  accept_loss: z.boolean().default(false),
  check: z.boolean().default(false),
  /**
   * --bump-revision: how far to raise the destination's revision above the source's. If absent, the
   * revision is raised only if that is quick. `PromotionRequest` explains the other fields.
   */
  bump_margin: count.optional(),
  bump_limit: count.optional(),
  lease_grace: count.default(0),
  lease_grace_prefix: z.array(z.string().min(1)).optional(),
  lease_limit: count.default(LEASE_LIMIT_SECONDS),
  keep_watches: z.boolean().default(false),
  skip_compaction: z.boolean().default(false),
  rehearsal: z.boolean().default(false),
  cluster_id: z
    .string()
    .regex(/^[1-9a-f][0-9a-f]{0,15}$/)
    .optional(),
});

export const PROMOTE_PATH = '/v1/promote';
export const CANCEL_PROMOTION_PATH = '/v1/promote/call-off';

/**
 * POST /v1/promote starts a promotion or joins the one in progress, and /status shows its progress.
 * POST /v1/promote/call-off with the same body cancels it and returns its status.
 */
export function promotionRoutes(promotions: PromotionQueue): readonly Route[] {
  return [
    {
      method: 'POST',
      path: PROMOTE_PATH,
      access: 'operator',
      handle: async (request, response) =>
        replyJson(response, promotions.begin(await readPromotionRequest(request)) ?? {}, 202),
    },
    {
      method: 'POST',
      path: CANCEL_PROMOTION_PATH,
      access: 'operator',
      handle: async (request, response) =>
        replyJson(response, (await promotions.cancel(await readPromotionRequest(request))) ?? {}),
    },
  ];
}

async function readPromotionRequest(request: IncomingMessage): Promise<PromotionRequest> {
  const parsed = body.safeParse(await readJson(request));
  if (!parsed.success) throw new RequestError(400, z.prettifyError(parsed.error));
  const { dry_run, accept_loss, check, bump_margin, bump_limit, lease_grace, lease_limit } =
    parsed.data;
  return {
    dryRun: dry_run,
    acceptLoss: accept_loss || parsed.data.rehearsal,
    check,
    bumpMargin: bump_margin,
    bumpLimit: bump_limit ?? defaultBumpLimit(bump_margin),
    leaseGrace: lease_grace,
    leaseLimit: lease_limit,
    keepWatches: parsed.data.keep_watches,
    ...(parsed.data.lease_grace_prefix && { leaseGracePrefixes: parsed.data.lease_grace_prefix }),
    ...(parsed.data.skip_compaction && { skipCompaction: true }),
    ...(parsed.data.rehearsal && { rehearsal: true }),
    ...(parsed.data.cluster_id !== undefined && { standbyId: parsed.data.cluster_id }),
  };
}

/** Builds the request body for the promotion routes. */
export function promotionBody(request: PromotionRequest): z.input<typeof body> {
  return {
    dry_run: request.dryRun,
    accept_loss: request.acceptLoss,
    check: request.check,
    ...(request.bumpMargin === undefined ? {} : { bump_margin: request.bumpMargin }),
    bump_limit: request.bumpLimit,
    lease_grace: request.leaseGrace,
    // Omit these defaults, because an older etcd-syncer rejects unknown fields.
    ...(request.leaseLimit === LEASE_LIMIT_SECONDS ? {} : { lease_limit: request.leaseLimit }),
    ...(request.keepWatches ? { keep_watches: true } : {}),
    ...(request.leaseGracePrefixes && { lease_grace_prefix: [...request.leaseGracePrefixes] }),
    ...(request.skipCompaction ? { skip_compaction: true } : {}),
    ...(request.rehearsal ? { rehearsal: true } : {}),
    ...(request.standbyId === undefined ? {} : { cluster_id: request.standbyId }),
  };
}
