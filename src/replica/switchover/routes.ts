import { z } from 'zod';
import { RequestError, readJson, replyJson } from '../../base/http/reply.ts';
import { HEX_ID } from '../../base/util/stored-json.ts';
import type { Route } from '../../server/http/routes.ts';
import type { SwitchoverCoordinator } from './coordinator.ts';

export const SWITCHOVER_PATHS = {
  check: '/v1/switchover/check',
  begin: '/v1/switchover',
  abort: '/v1/switchover/abort',
  force: '/v1/switchover/force',
} as const;

/** `from` is the current source's cluster ID, as `check` reports it. */
const BEGIN_BODY = z.strictObject({ from: HEX_ID });

/** `check` responds with a `SwitchoverCheck`, and the others with /status's `switchover` field. */
export function switchoverRoutes(coordinator: SwitchoverCoordinator): readonly Route[] {
  const route = (path: string, handle: Route['handle']): Route => ({
    method: 'POST',
    path,
    access: 'operator',
    handle,
  });
  return [
    route(SWITCHOVER_PATHS.check, async (request, response) => {
      // An unread body counts as stalled, which would close the connection during a long check.
      request.resume();
      replyJson(response, await coordinator.check());
    }),
    route(SWITCHOVER_PATHS.begin, async (request, response) => {
      const parsed = BEGIN_BODY.safeParse(await readJson(request));
      if (!parsed.success) throw new RequestError(400, z.prettifyError(parsed.error));
      await coordinator.begin(parsed.data.from);
      replyJson(response, coordinator.status, 202);
    }),
    route(SWITCHOVER_PATHS.abort, (_, response) => {
      coordinator.abort();
      replyJson(response, coordinator.status, 202);
    }),
    route(SWITCHOVER_PATHS.force, (_, response) => {
      coordinator.force();
      replyJson(response, coordinator.status, 202);
    }),
  ];
}
