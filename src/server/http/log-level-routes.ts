import { RequestError, readJson, replyJson } from '../../base/http/reply.ts';
import type { Logger } from '../../base/logger.ts';
import type { Route } from './routes.ts';

export const LOG_LEVELS = ['trace', 'debug', 'info', 'warn', 'error'] as const;

const PATH = '/v1/log-level';
const MAX_BYTES = 1_024;

/**
 * GET returns the log level as `{level}`. POST, which needs admin access, changes it until the
 * process exits.
 */
export function logLevelRoutes(logger: Logger): readonly Route[] {
  return [
    {
      method: 'GET',
      path: PATH,
      access: 'open',
      handle: (_, response) => replyJson(response, { level: logger.level }),
    },
    {
      method: 'POST',
      path: PATH,
      access: 'operator',
      handle: async (request, response) => {
        const level = levelOf(await readJson(request, MAX_BYTES));
        const before = logger.level;
        logger.level = level;
        logger.warn({ before, level }, 'log level changed by an admin request');
        replyJson(response, { level });
      },
    },
  ];
}

function levelOf(body: unknown): string {
  const given = typeof body === 'object' && body !== null && 'level' in body ? body.level : '';
  const level = LOG_LEVELS.find(each => each === given);
  if (level !== undefined) return level;
  throw new RequestError(400, `level must be one of ${LOG_LEVELS.join(', ')}`);
}
