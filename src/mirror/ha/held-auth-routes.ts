import * as z from 'zod';
import { parseBody, readJson, replyJson } from '../../base/http/reply.ts';
import type { HeldChanges } from '../../modes/commands.ts';
import type { RunningSyncer } from '../../server/admin-client.ts';
import type { Route } from '../../server/http/routes.ts';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';
import { HeldAuthFiles } from '../writer/auth/held-auth.ts';

const HELD_AUTH_PATHS = { list: '/v1/auth/held', settle: '/v1/auth/settle' } as const;

const SETTLE = z.strictObject({ subject: z.string() });

/** The routes through which `auth held` and `auth settle` at a passive instance reach this one. */
export function heldAuthRoutes(dataDir: DataDir): readonly Route[] {
  const held = new HeldAuthFiles(dataDir.heldAuth);
  return [
    {
      method: 'GET',
      path: HELD_AUTH_PATHS.list,
      access: 'operator',
      handle: (_, response) => replyJson(response, { items: held.items }),
    },
    {
      method: 'POST',
      path: HELD_AUTH_PATHS.settle,
      access: 'operator',
      handle: async (request, response) => {
        const body = parseBody(SETTLE, await readJson(request));
        replyJson(response, { settled: held.resolve(body.subject) });
      },
    },
  ];
}

export async function heldAt(active: RunningSyncer): Promise<HeldChanges> {
  const { items } = (await active.call({ path: HELD_AUTH_PATHS.list })) as HeldChanges;
  const resolve = async (subject: string): Promise<number> => {
    const request = { method: 'POST', path: HELD_AUTH_PATHS.settle, body: { subject } } as const;
    return ((await active.call(request)) as { settled: number }).settled;
  };
  return { items, resolve };
}
