import * as z from 'zod';
import { RequestError, readJson, replyJson } from '../../base/http/reply.ts';
import { CHECK_RESULT, CHECK_RESULT_PATH, type CheckResult } from '../../status/check-result.ts';
import type { Route } from './routes.ts';

const MAX_BYTES = 4_096;

interface CheckResultKeeper {
  recordCheck(result: CheckResult): Promise<void> | void;
}

/** @param findKeeper returns nothing unless this instance replicates */
export function checkResultRoute(findKeeper: () => CheckResultKeeper | undefined): Route {
  return {
    method: 'POST',
    path: CHECK_RESULT_PATH,
    access: 'operator',
    handle: async (request, response) => {
      const parsed = CHECK_RESULT.safeParse(await readJson(request, MAX_BYTES));
      if (!parsed.success) throw new RequestError(400, z.prettifyError(parsed.error));
      const keeper = findKeeper();
      if (keeper === undefined) throw new RequestError(409, 'this instance is not replicating');
      await keeper.recordCheck(parsed.data);
      replyJson(response, {});
    },
  };
}
