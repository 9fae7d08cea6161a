import { createHash } from 'node:crypto';
import { open } from 'node:fs/promises';
import { dirname } from 'node:path';
import { pipeline } from 'node:stream/promises';
import * as z from 'zod';
import { parseBody, readJson } from '../../base/http/reply.ts';
import type { Position } from '../../base/model/position.ts';
import { startTask } from '../../base/tasks.ts';
import { requireFreeSpace } from '../../base/util/files.ts';
import { HEX_ID, NATURAL } from '../../base/util/stored-json.ts';
import type { Context } from '../../config/context.ts';
import { corruptFeed } from '../../learner/ha/feed-frames.ts';
import { openRemote } from '../../server/admin-client.ts';
import type { Route } from '../../server/http/routes.ts';
import type { PendingSnapshot } from '../../storage/snapshot/pending-snapshots.ts';
import { SnapshotFile } from '../../storage/snapshot/snapshot-file.ts';
import { hasTrailer, TRAILER_BYTES } from '../../storage/snapshot/trailer.ts';

/* The owner of a rehearsal serves its base to the other instances: the database, then its SHA-256. */

const BASE_PATH = '/ha/replica/base';
const NO_CONTENT = 204;
/** On a response without a base, says that a newer one is making progress. */
const RENEWING_HEADER = 'base-renewing';
const STALLED_MS = 20_000;

const REQUEST = z.object({ source: HEX_ID, minIndex: NATURAL });
const NUMBER = z.string().transform(Number).pipe(NATURAL);
const HEADERS = z.object({
  'content-length': NUMBER.refine(hasTrailer),
  'raft-index': NUMBER,
  'raft-term': NUMBER,
});

export interface BaseOffer {
  readonly base: PendingSnapshot | undefined;
  readonly isRenewing: boolean;
}

/** @param baseOf returns undefined unless this instance is in a rehearsal with that source */
export function baseRoute(baseOf: (sourceId: bigint) => BaseOffer | undefined): Route {
  return {
    method: 'POST',
    path: BASE_PATH,
    access: 'operator',
    handle: async (request, response) => {
      const wanted = parseBody(REQUEST, await readJson(request));
      const { base, isRenewing = false } = baseOf(wanted.source) ?? {};
      if (base === undefined || base.position.index < wanted.minIndex)
        return void response.writeHead(NO_CONTENT, { [RENEWING_HEADER]: String(isRenewing) }).end();
      await using snapshot = await SnapshotFile.open(base.file, 'known');
      response.writeHead(200, {
        'Content-Type': 'application/octet-stream',
        'Content-Length': snapshot.meta.bytes + TRAILER_BYTES,
        'Raft-Index': base.position.index,
        'Raft-Term': base.position.term,
      });
      await pipeline(withHash(snapshot), response);
    },
  };
}

interface BaseRequest {
  readonly url: string;
  readonly sourceId: bigint;
  readonly minIndex: number;
  /** The caller must verify this file, and remove it after an error. */
  readonly file: string;
  readonly signal: AbortSignal;
}

/** Downloads another instance's base, and returns its position, if it has one that new. */
export async function fetchBase(
  { config, logger }: Context,
  { url, sourceId, minIndex, file, signal }: BaseRequest,
): Promise<Position | 'working' | 'soon'> {
  using owner = await openRemote(config, logger, url);
  const response = await owner.stream({
    method: 'POST',
    path: BASE_PATH,
    body: { source: sourceId.toString(16), minIndex },
    asOperator: true,
    timeoutMs: STALLED_MS,
    signal,
  });
  try {
    if (response.statusCode === NO_CONTENT)
      return response.headers[RENEWING_HEADER] === 'true' ? 'working' : 'soon';
    const headers = HEADERS.safeParse(response.headers).data;
    if (headers === undefined) throw corruptFeed('the headers of a snapshot are invalid');
    await requireFreeSpace(dirname(file), headers['content-length']);
    await using handle = await open(file, 'w', 0o600);
    using task = startTask(
      "fetching another instance's snapshot",
      'bytes',
      headers['content-length'],
    );
    for await (const chunk of response) {
      await handle.writeFile(chunk);
      task.advance(chunk.length);
    }
    return { index: headers['raft-index'], term: headers['raft-term'] };
  } finally {
    response.destroy();
  }
}

async function* withHash(snapshot: SnapshotFile): AsyncGenerator<Buffer> {
  const hash = createHash('sha256');
  for await (const chunk of snapshot.chunks()) {
    hash.update(chunk);
    // The next read reuses the buffer.
    yield Buffer.from(chunk);
  }
  yield hash.digest();
}
