import type { IncomingMessage } from 'node:http';
import * as z from 'zod';
import { RequestError, readJson, replyJson } from '../../base/http/reply.ts';
import { HEX_ID, NATURAL } from '../../base/util/stored-json.ts';
import type { FailbackCheck, FailbackStatus } from '../../contract/status/switchover-status.ts';
import type { Route } from '../../server/http/routes.ts';

export const FAILBACK_PATHS = {
  check: '/v1/failback/check',
  begin: '/v1/failback',
  abort: '/v1/failback/abort',
} as const;

const CHECK_BODY = z.strictObject({ common_revision: NATURAL.optional() });
/** `overwrite` is the old source's cluster ID, as `check` reports it. */
const BEGIN_BODY = CHECK_BODY.extend({ overwrite: HEX_ID });

/** The methods throw FAILBACK_REFUSED or FAILBACK_UNDER_WAY. */
export interface FailbackApi {
  readonly status: FailbackStatus | undefined;
  /** Plans a failback without changing anything. */
  check(commonRevision: number | undefined): Promise<FailbackCheck>;
  /**
   * Starts a failback, and returns once it is recorded.
   *
   * @param overwrite the cluster that the caller has agreed to overwrite
   */
  begin(overwrite: bigint, commonRevision: number | undefined): Promise<void>;
  /**
   * Starts releasing the old source, and resolves once a restart would continue with that. Throws
   * DATA_DIR if the rollback has started but is not recorded.
   */
  abort(): Promise<void>;
}

/** `check` responds with a `FailbackCheck`, and the others with a `FailbackStatus`. */
export function failbackRoutes(api: FailbackApi): readonly Route[] {
  const route = (path: string, handle: Route['handle']): Route => ({
    method: 'POST',
    path,
    access: 'operator',
    handle,
  });
  return [
    route(FAILBACK_PATHS.check, async (request, response) => {
      const body = await readAs(CHECK_BODY, request);
      replyJson(response, await api.check(body.common_revision));
    }),
    route(FAILBACK_PATHS.begin, async (request, response) => {
      const body = await readAs(BEGIN_BODY, request);
      await api.begin(body.overwrite, body.common_revision);
      replyJson(response, api.status, 202);
    }),
    route(FAILBACK_PATHS.abort, async (_, response) => {
      await api.abort();
      replyJson(response, api.status, 202);
    }),
  ];
}

async function readAs<Body>(schema: z.ZodType<Body>, request: IncomingMessage): Promise<Body> {
  const parsed = schema.safeParse(await readJson(request));
  if (!parsed.success) throw new RequestError(400, z.prettifyError(parsed.error));
  return parsed.data;
}
