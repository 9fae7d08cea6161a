import { parseBody, readJson, replyJson, RequestError } from '../../base/http/reply.ts';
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
      const result = parseBody(CHECK_RESULT, await readJson(request, MAX_BYTES));
      const keeper = findKeeper();
      if (keeper === undefined) throw new RequestError(409, 'this instance is not replicating');
      await keeper.recordCheck(result);
      replyJson(response, {});
    },
  };
}
