import * as z from 'zod';
import { parseBody, queryOf, readJson, replyJson, RequestError } from '../../base/http/reply.ts';
import { HEX_ID, NATURAL } from '../../base/util/stored-json.ts';
import type { Context } from '../../config/context.ts';
import type { Route } from '../http/routes.ts';
import { clientsFile } from '../restarts/client-watch.ts';
import { findSwitchoverRestarts } from '../restarts/facts.ts';
import { findCopierWarnings } from '../status/probes/copier-watch.ts';
import {
  FAILBACK_PATHS,
  OFFER_PATH,
  type Offer,
  type Offers,
  RESYNC_PATH,
  requireOffered,
  SWITCHOVER_PATHS,
  UNDO_PATHS,
} from './api.ts';
import { hashOptions } from './options-hash.ts';

/** An operator's POST request. It knows nothing of HTTP, so a command can also call it in its own process. */
export interface Endpoint {
  readonly path: string;
  /** 202 if the work continues after the response. */
  readonly status: 200 | 202;
  respond(body: unknown): Promise<unknown>;
}

const ANY = z.unknown();
/** `overwrite` and `from` are cluster IDs, as the plan reports them. `confirmed` stands for --cluster-id. */
const UNDO = z.strictObject({
  overwrite: HEX_ID,
  confirmed: z.boolean().default(false),
  rehearsal: z.boolean().default(false),
});
const FAILBACK_CHECK = z.strictObject({ common_revision: NATURAL.optional() });
const FAILBACK = FAILBACK_CHECK.extend({ overwrite: HEX_ID, prepared: z.boolean().default(false) });
const SWITCHOVER = z.strictObject({ from: HEX_ID });
const RESYNC = z.strictObject({
  dry_run: z.boolean().default(false),
  force: z.boolean().default(false),
  cluster_id: HEX_ID.optional(),
});

/** The requests of all operations. Those that the mode does not offer are refused. */
export function operationEndpoints(offers: Offers, context: Context): readonly Endpoint[] {
  const undo = () => requireOffered(offers, 'undo');
  const failback = () => requireOffered(offers, 'failback');
  const switchover = () => requireOffered(offers, 'switchover');
  return [
    endpoint(OFFER_PATH, 200, ANY, async (): Promise<Offer> => {
      const offered = Object.entries(offers).filter(([, api]) => typeof api === 'object');
      const options_hash = await hashOptions(context.config);
      return { offered: offered.map(([name]) => name), options_hash };
    }),
    endpoint(UNDO_PATHS.check, 200, ANY, async () => ({ plan: await undo().check() })),
    endpoint(UNDO_PATHS.begin, 202, UNDO, ({ overwrite, confirmed, rehearsal }) =>
      undo().begin(overwrite, confirmed, rehearsal),
    ),
    endpoint(UNDO_PATHS.confirm, 200, ANY, async () => ({
      confirmed: await undo().confirmCleanup(),
    })),
    endpoint(FAILBACK_PATHS.check, 200, FAILBACK_CHECK, body =>
      failback().check(body.common_revision),
    ),
    endpoint(FAILBACK_PATHS.begin, 202, FAILBACK, async body => {
      await failback().begin(body.overwrite, body.common_revision, body.prepared);
      return failback().status;
    }),
    endpoint(FAILBACK_PATHS.abort, 202, ANY, async () => {
      await failback().abort();
      return failback().status;
    }),
    endpoint(SWITCHOVER_PATHS.check, 200, ANY, async () => {
      const plan = await switchover().check();
      const { clients } = (await clientsFile(context).load()) ?? {};
      return {
        ...plan,
        warnings: [...plan.warnings, ...(await findCopierWarnings(context))],
        restarts: clients && findSwitchoverRestarts(clients),
      };
    }),
    endpoint(SWITCHOVER_PATHS.begin, 202, SWITCHOVER, async ({ from }) => {
      await switchover().begin(from);
      return switchover().status;
    }),
    endpoint(SWITCHOVER_PATHS.abort, 202, ANY, async () => {
      await switchover().abort();
      return switchover().status;
    }),
    endpoint(SWITCHOVER_PATHS.force, 202, ANY, async () => {
      switchover().force();
      return switchover().status;
    }),
    endpoint(RESYNC_PATH, 200, RESYNC, async ({ dry_run, force, cluster_id }) => {
      if (cluster_id !== undefined && !force) throw new RequestError(400, 'cluster_id needs force');
      const request = { dryRun: dry_run, isForced: force, destinationId: cluster_id };
      return await requireOffered(offers, 'resync').request(request);
    }),
  ];
}

export function routeOf({ path, status, respond }: Endpoint): Route {
  const handle: Route['handle'] = async (request, response) => {
    // A caller that puts a condition in the query would have data overwritten without it.
    if (queryOf(request).size > 0) throw new RequestError(400, 'this request takes no query');
    replyJson(response, await respond(await readJson(request)), status);
  };
  return { method: 'POST', path, access: 'operator', handle };
}

function endpoint<Body>(
  path: string,
  status: Endpoint['status'],
  schema: z.ZodType<Body>,
  handle: (body: Body) => Promise<unknown>,
): Endpoint {
  const respond = async (body: unknown): Promise<unknown> =>
    (await handle(parseBody(schema, body))) ?? {};
  return { path, status, respond };
}
