import { existsSync, readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { compareVersions } from '../../../src/base/model/versions.ts';
import { MessageParser } from '../../../src/etcd/wire/message-stream.ts';
import { MsgAppParser } from '../../../src/etcd/wire/msgapp-stream.ts';
import type { Item } from './reference-decoder.ts';

export const CAPTURES = join(import.meta.dirname, '../../..', 'testdata', 'wire');

/** One recorded HTTP body. */
export interface CapturedFile {
  readonly file: string;
  readonly kind: 'msgapp' | 'message' | 'posts' | 'snapshot' | 'version' | 'members';
  /** The member that sent it. */
  readonly from: bigint;
  readonly headers: Readonly<Record<string, string>>;
  readonly bytes: Buffer;
}

/** The traffic that members of one etcd minor version (`line`) sent to a learner. */
export interface Capture {
  readonly line: string;
  readonly version: string;
  readonly learnerId: bigint;
  /** Member names by ID. */
  readonly names: ReadonlyMap<bigint, string>;
  readonly files: readonly CapturedFile[];
  /** True if members of this minor version put v2 requests into the log (see `PayloadOptions`). */
  readonly v2Requests: boolean;
}

interface CaptureIndex {
  readonly version: string;
  readonly seat: string;
  readonly members: Readonly<Record<string, string>>;
  readonly files: readonly {
    readonly file: string;
    readonly kind: CapturedFile['kind'];
    readonly from: string;
    readonly headers: Readonly<Record<string, string>>;
  }[];
}

const id = (hex: string): bigint => BigInt(`0x${hex}`);

/** Loads the capture of every minor version in testdata/wire. Throws if there is none. */
export function loadCaptures(): Capture[] {
  const minorVersions = readdirSync(CAPTURES)
    .filter(name => existsSync(join(CAPTURES, name, 'index.json')))
    .sort();
  if (minorVersions.length === 0) throw new Error('no captures found: see testdata/wire/README.md');
  return minorVersions.map(line => {
    const dir = join(CAPTURES, line);
    const index = JSON.parse(readFileSync(join(dir, 'index.json'), 'utf8')) as CaptureIndex;
    const names = new Map(Object.entries(index.members).map(([name, hex]) => [id(hex), name]));
    names.set(id(index.seat), 'seat');
    return {
      line,
      version: index.version,
      learnerId: id(index.seat),
      names,
      v2Requests: compareVersions(line, '3.7') < 0,
      files: index.files.map(({ file, kind, from, headers }) => ({
        file,
        kind,
        from: id(from),
        headers,
        bytes: readFileSync(join(dir, file)),
      })),
    };
  });
}

/** True if the file is a stream of messages. */
export function isStream({ kind }: CapturedFile): boolean {
  return kind === 'msgapp' || kind === 'message' || kind === 'posts';
}

/**
 * Feeds the chunks to the production parser and returns the parsed items. Throws `WireError` for
 * malformed input, in which case `items` holds what was parsed before the error.
 */
export function parseStream(
  { kind, from }: CapturedFile,
  learnerId: bigint,
  chunks: Iterable<Uint8Array>,
  limit?: number,
  items: Item[] = [],
): Item[] {
  const sink = {
    message: (item: Item) => items.push(item),
    linkHeartbeat: () => items.push('link-heartbeat'),
  };
  const parser =
    kind === 'msgapp'
      ? new MsgAppParser(from, learnerId, sink, limit)
      : new MessageParser(sink, limit);
  for (const chunk of chunks) parser.feed(chunk);
  return items;
}
