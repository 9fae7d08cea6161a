import type { IncomingMessage } from 'node:http';
import { z } from 'zod';
import { RequestError, readJson, replyJson } from '../../base/http/reply.ts';
import { HEX_ID, NATURAL } from '../../base/util/stored-json.ts';
import type { Route } from '../../server/http/routes.ts';
import type { FailbackCoordinator } from './coordinator.ts';

export const FAILBACK_PATHS = {
  check: '/v1/failback/check',
  begin: '/v1/failback',
  abort: '/v1/failback/abort',
} as const;

const CHECK_BODY = z.strictObject({ common_revision: NATURAL.optional() });
/** `overwrite` is the old source's cluster ID, as `check` reports it. */
const BEGIN_BODY = CHECK_BODY.extend({ overwrite: HEX_ID });

/** `check` responds with a `FailbackCheck`, and the others with a `FailbackStatus`. */
export function failbackRoutes(coordinator: FailbackCoordinator): readonly Route[] {
  const route = (path: string, handle: Route['handle']): Route => ({
    method: 'POST',
    path,
    access: 'operator',
    handle,
  });
  return [
    route(FAILBACK_PATHS.check, async (request, response) => {
      const body = await readAs(CHECK_BODY, request);
      replyJson(response, await coordinator.check(body.common_revision));
    }),
    route(FAILBACK_PATHS.begin, async (request, response) => {
      const body = await readAs(BEGIN_BODY, request);
      await coordinator.begin(body.overwrite, body.common_revision);
      replyJson(response, coordinator.status, 202);
    }),
    route(FAILBACK_PATHS.abort, async (_, response) => {
      await coordinator.abort();
      replyJson(response, coordinator.status, 202);
    }),
  ];
}

async function readAs<Body>(schema: z.ZodType<Body>, request: IncomingMessage): Promise<Body> {
  const parsed = schema.safeParse(await readJson(request));
  if (!parsed.success) throw new RequestError(400, z.prettifyError(parsed.error));
  return parsed.data;
}
