import type { IncomingMessage, ServerResponse } from 'node:http';
import * as z from 'zod';
import type { ErrorCode } from '../errors/error-codes.ts';
import { SyncerError, toSyncerError } from '../errors/errors.ts';
import { readUnlessLonger } from '../util/read-at-most.ts';
import { hasTimedOut } from './client.ts';
import { codeToSend } from './previous-release.ts';

/** Size limit of a request's body, unless the route sets another. */
const MAX_BODY_BYTES = 64 * 1024;

/** An invalid request, with the HTTP status to respond with. */
export class RequestError extends SyncerError {
  readonly status: number;

  constructor(status: number, message: string) {
    super('HTTP_REQUEST', message);
    this.status = status;
  }
}

/**
 * The HTTP status for each error code. All other codes get 409 Conflict: not possible in the
 * current state.
 */
const STATUS_BY_CODE: Partial<Record<ErrorCode, number>> = {
  HTTP_UNAUTHORISED: 401,
  HTTP_FORBIDDEN: 403,
  INTERNAL: 500,
};

export function replyText(
  response: ServerResponse,
  status: number,
  text: string,
  type = 'text/plain; charset=utf-8',
): void {
  response
    .writeHead(status, {
      'Content-Type': type,
      'Cache-Control': 'no-store',
      'X-Content-Type-Options': 'nosniff',
    })
    .end(text);
}

export function replyJson(response: ServerResponse, value: unknown, status = 200): void {
  replyText(response, status, `${JSON.stringify(value, null, 2)}\n`, 'application/json');
}

/**
 * Responds with `{code, message}`. Closes the connection if the request body has not been read
 * completely.
 */
export function replyError(response: ServerResponse, thrown: unknown): void {
  const error = toSyncerError(thrown);
  const { message } = error;
  const code = codeToSend(error.code, response.req.url ?? '');
  const status = error instanceof RequestError ? error.status : (STATUS_BY_CODE[error.code] ?? 409);
  if (!response.req.complete) response.setHeader('Connection', 'close');
  replyJson(response, { code, message, ...(hasTimedOut(error) && { timed_out: true }) }, status);
}

/**
 * Reads the whole body. Throws HTTP_REQUEST if it is truncated, or longer than `maxBytes` (413).
 */
export async function readBody(
  request: IncomingMessage,
  maxBytes: number = MAX_BODY_BYTES,
): Promise<Buffer> {
  const body = await readUnlessLonger(request, maxBytes).catch((cause: unknown) => {
    throw new SyncerError('HTTP_REQUEST', 'the request body is incomplete', {}, { cause });
  });
  if (body !== undefined) return body;
  throw new RequestError(413, `the request body is larger than ${maxBytes} bytes`);
}

/** Reads the body as JSON, treating an empty body as {}. Throws HTTP_REQUEST if it is invalid. */
export async function readJson(request: IncomingMessage, maxBytes?: number): Promise<unknown> {
  const text = (await readBody(request, maxBytes)).toString('utf8');
  try {
    return text.trim() === '' ? {} : JSON.parse(text);
  } catch {
    throw new RequestError(400, 'the request body is not valid JSON');
  }
}

/** Throws HTTP_REQUEST unless the body fits the schema. */
export function parseBody<T>(schema: z.ZodType<T>, body: unknown): T {
  const parsed = schema.safeParse(body);
  if (!parsed.success) throw new RequestError(400, z.prettifyError(parsed.error));
  return parsed.data;
}

export function queryOf({ url }: IncomingMessage): URLSearchParams {
  return new URLSearchParams(url?.split('?')[1]);
}
