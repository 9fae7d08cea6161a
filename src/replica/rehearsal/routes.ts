import * as z from 'zod';
import { queryOf, RequestError, readJson, replyJson } from '../../base/http/reply.ts';
import { HEX_ID } from '../../base/util/stored-json.ts';
import type { UndoPlan } from '../../contract/promotion/undo.ts';
import type { UndoStatus } from '../../contract/status/rehearsal-status.ts';
import type { Route } from '../../server/http/routes.ts';

export const UNDO_PATHS = {
  check: '/v1/promote/undo/check',
  begin: '/v1/promote/undo',
  confirm: '/v1/promote/undo/confirm',
} as const;

/** `overwrite` is the standby's cluster ID, as `check` reports it. `confirmed` stands for --cluster-id. */
const BEGIN_BODY = z.strictObject({
  overwrite: HEX_ID,
  confirmed: z.boolean().default(false),
  rehearsal: z.boolean().default(false),
});

export interface UndoApi {
  /** Changes nothing. Returns undefined if the standby is not promoted. */
  check(): Promise<UndoPlan | undefined>;
  /**
   * Starts an undo or joins the one in progress, and returns once it is recorded.
   *
   * @param overwrite the cluster whose writes the caller has agreed to discard
   * @param isConfirmed true if that holds even if the cluster does not prove that it is in the rehearsal
   * @param isRehearsal true if the caller has agreed only to end a rehearsal
   */
  begin(
    overwrite: bigint,
    isConfirmed: boolean,
    isRehearsal?: boolean,
  ): Promise<UndoStatus | undefined>;
  /** `rehearse --confirm-cleanup`. Returns false if there is nothing to confirm. */
  confirmCleanup(): Promise<boolean>;
}

/** `check` responds with `{ plan }`, and `begin` with /status's `undo` field. */
export function undoRoutes(api: UndoApi): readonly Route[] {
  const common = { method: 'POST', access: 'operator' } as const;
  return [
    {
      ...common,
      path: UNDO_PATHS.check,
      handle: async (request, response) => {
        request.resume();
        replyJson(response, { plan: await api.check() });
      },
    },
    {
      ...common,
      path: UNDO_PATHS.begin,
      handle: async (request, response) => {
        // A caller that puts a condition in the query would have writes discarded without it.
        if (queryOf(request).size > 0) throw new RequestError(400, 'this request takes no query');
        const parsed = BEGIN_BODY.safeParse(await readJson(request));
        if (!parsed.success) throw new RequestError(400, z.prettifyError(parsed.error));
        const { overwrite, confirmed, rehearsal } = parsed.data;
        replyJson(response, (await api.begin(overwrite, confirmed, rehearsal)) ?? {}, 202);
      },
    },
    {
      ...common,
      path: UNDO_PATHS.confirm,
      handle: async (request, response) => {
        request.resume();
        replyJson(response, { confirmed: await api.confirmCleanup() });
      },
    },
  ];
}
