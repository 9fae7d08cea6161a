import * as z from 'zod';
import { RequestError, readJson, replyJson } from '../../base/http/reply.ts';
import { HEX_ID } from '../../base/util/stored-json.ts';
import type { Context } from '../../config/context.ts';
import type { SwitchoverCheck, SwitchoverStatus } from '../../contract/status/switchover-status.ts';
import type { Route } from '../../server/http/routes.ts';
import { clientsFile } from '../../server/restarts/client-watch.ts';
import { findSwitchoverRestarts } from '../../server/restarts/switchover.ts';
import { findCopierWarnings } from '../../server/status/probes/copier-watch.ts';

export const SWITCHOVER_PATHS = {
  check: '/v1/switchover/check',
  begin: '/v1/switchover',
  abort: '/v1/switchover/abort',
  force: '/v1/switchover/force',
} as const;

/** `from` is the current source's cluster ID, as `check` reports it. */
const BEGIN_BODY = z.strictObject({ from: HEX_ID });

/** The methods throw SWITCHOVER_REFUSED or SWITCHOVER_UNDER_WAY. */
export interface SwitchoverApi {
  readonly status: SwitchoverStatus;
  /** Plans a switchover without changing anything. */
  check(): Promise<SwitchoverCheck>;
  /**
   * Starts a switchover, and returns without waiting for it.
   *
   * @param from the cluster that the caller takes for the source, so that a repeated request does
   *   not switch back
   */
  begin(from: bigint): Promise<void>;
  /** Starts the rollback. */
  abort(): Promise<void>;
  /** Completes a switchover whose source died after it was fenced. */
  force(): void;
}

/** `check` responds with a `SwitchoverCheck`, and the others with /status's `switchover` field. */
export function switchoverRoutes(api: SwitchoverApi, context: Context): readonly Route[] {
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
      const plan = await api.check();
      const { clients } = (await clientsFile(context).load()) ?? {};
      replyJson(response, {
        ...plan,
        warnings: [...(plan.warnings ?? []), ...(await findCopierWarnings(context))],
        restarts: clients && findSwitchoverRestarts(clients),
      });
    }),
    route(SWITCHOVER_PATHS.begin, async (request, response) => {
      const parsed = BEGIN_BODY.safeParse(await readJson(request));
      if (!parsed.success) throw new RequestError(400, z.prettifyError(parsed.error));
      await api.begin(parsed.data.from);
      replyJson(response, api.status, 202);
    }),
    route(SWITCHOVER_PATHS.abort, async (_, response) => {
      await api.abort();
      replyJson(response, api.status, 202);
    }),
    route(SWITCHOVER_PATHS.force, (_, response) => {
      api.force();
      replyJson(response, api.status, 202);
    }),
  ];
}
