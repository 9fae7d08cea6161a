import { join } from 'node:path';
import * as z from 'zod';
import { errorText, SyncerError } from '../base/errors/errors.ts';
import type { Side } from '../base/model/side.ts';
import { SIDES } from '../base/model/side.ts';
import { decodeJson, HEX_ID, NATURAL } from '../base/util/stored-json.ts';
import { otherSide } from '../clusters/primary/decide.ts';
import { decodePrimaryRecord, encodePrimaryRecord } from '../clusters/primary/record.ts';
import { AtomicFile, TEXT_FORMAT } from '../storage/data-dir/atomic-file.ts';
import { type BySide, bySide, type Memory, NO_MEMORY } from './memory.ts';
import type { Identity } from './reading/member-api.ts';

const FORMAT = 1;
const RETRY_MS = 1_000;
/** An unchanged state is written again this often, so that a failing disk shows before a failover. */
const REWRITE_MS = 15_000;

const MEMBER = z.object({
  url: z.url(),
  address: z.string(),
  id: HEX_ID,
  protocol: z.enum(['grpc', 'json']),
});
const CLUSTER = z.object({
  id: HEX_ID.optional(),
  endpoints: z.array(z.string()),
  discovered: z.array(z.url()),
  members: z.array(MEMBER).default([]),
});
const RECORD = z
  .looseObject({})
  .transform(json => decodePrimaryRecord(Buffer.from(JSON.stringify(json))))
  .nonoptional();
const STORED = z.object({
  format: z.literal(FORMAT),
  source: CLUSTER,
  destination: CLUSTER,
  claim: z.object({ primary: z.enum(SIDES), record: RECORD }).optional(),
  served: z.boolean().optional(),
  rehearsing: z.boolean().optional(),
  was_standby: z.boolean().optional(),
  last_served: z.object({ side: z.enum(SIDES), revision: NATURAL }).optional(),
  conflict: z.object({ text: z.string(), epoch: NATURAL }).optional(),
});
const NEWER = z.object({ format: z.int().gt(FORMAT) });

/** An address at which a member of the cluster has identified itself. */
export interface KnownMember {
  readonly url: string;
  readonly address: string;
  readonly identity: Identity;
}

export interface GatewayState {
  readonly memory: Memory;
  /** The client URLs of members that the configured endpoints lack. */
  readonly discovered: BySide<readonly string[]>;
  /** A member that rejects the gateway's certificate cannot be identified again. */
  readonly known: BySide<readonly KnownMember[]>;
}

const EMPTY: GatewayState = {
  memory: NO_MEMORY,
  discovered: bySide(() => []),
  known: bySide(() => []),
};

/** Keeps the gateway's state across a restart. */
export class StateFile {
  readonly #file: AtomicFile<string>;
  readonly #endpoints: BySide<readonly string[]>;
  #written: { readonly state: GatewayState; readonly atMs: number } | undefined;
  #isWriting = false;
  #failure: { readonly reason: string; readonly retryMs: number } | undefined;

  constructor(folder: string, endpoints: BySide<readonly string[]>) {
    this.#file = new AtomicFile(join(folder, 'state.json'), TEXT_FORMAT);
    this.#endpoints = endpoints;
  }

  get problem(): string | undefined {
    return this.#failure && `a restart could forget the primary: ${this.#failure.reason}`;
  }

  /** Throws DATA_DIR if the file is unreadable, or is from a newer release. */
  async load(): Promise<GatewayState> {
    const text = await this.#file.read();
    if (text === undefined) return EMPTY;
    const stored = decodeJson(STORED, Buffer.from(text));
    if (stored !== undefined) return this.#restore(stored);
    if (decodeJson(NEWER, Buffer.from(text)) !== undefined)
      throw new SyncerError('DATA_DIR', `${this.#file.path} is from a newer release`);
    // It may have held any epoch up to the present time.
    const reason = `${this.#file.path} was damaged, and the clusters have not both been read since`;
    return { ...EMPTY, memory: { ...NO_MEMORY, conflict: { text: reason, epoch: Date.now() } } };
  }

  /**
   * Starts a write if one is needed and none is in flight, so call it regularly. A failure shows in
   * `problem`, and is retried.
   *
   * @param isServing true if the primary's revision keeps changing, and waits for the regular rewrite
   */
  save(state: GatewayState, { isServing = false } = {}): Promise<void> | undefined {
    if (this.#isWriting || performance.now() < (this.#failure?.retryMs ?? 0)) return undefined;
    const print = (each: GatewayState): string =>
      this.#print(isServing ? withoutRevision(each) : each);
    const isCurrent =
      this.#written !== undefined &&
      performance.now() - this.#written.atMs < REWRITE_MS &&
      print(this.#written.state) === print(state);
    return isCurrent ? undefined : this.#write(state);
  }

  async #write(state: GatewayState): Promise<void> {
    this.#isWriting = true;
    this.#written = undefined;
    try {
      await this.#file.write(this.#print(state));
      this.#written = { state, atMs: performance.now() };
      this.#failure = undefined;
    } catch (error) {
      this.#failure = { reason: errorText(error), retryMs: performance.now() + RETRY_MS };
    } finally {
      this.#isWriting = false;
    }
  }

  /** The operator may have swapped the two lists of endpoints after a failback. */
  #restore(stored: z.output<typeof STORED>): GatewayState {
    const overlaps = (now: Side, then: Side): boolean =>
      this.#endpoints[now].some(url => stored[then].endpoints.includes(url));
    const isSwapped = SIDES.every(side => overlaps(side, otherSide(side)) && !overlaps(side, side));
    const map = (side: Side): Side => (isSwapped ? otherSide(side) : side);
    const { claim: namedPrimary, served, rehearsing, was_standby, last_served, conflict } = stored;
    const knownAt = ({ id: clusterId, members }: z.output<typeof CLUSTER>): KnownMember[] =>
      members.flatMap(({ url, address, id: memberId, protocol }) =>
        clusterId === undefined
          ? []
          : { url, address, identity: { clusterId, memberId, protocol } },
      );
    return {
      memory: {
        ids: bySide(side => stored[map(side)].id),
        namedPrimary: namedPrimary && { ...namedPrimary, primary: map(namedPrimary.primary) },
        hasServed: served && !isSwapped,
        isRehearsing: rehearsing && (namedPrimary !== undefined || !isSwapped),
        wasStandby: was_standby,
        lastServed: last_served && { ...last_served, side: map(last_served.side) },
        conflict,
      },
      discovered: bySide(side => (overlaps(side, map(side)) ? stored[map(side)].discovered : [])),
      known: bySide(side => knownAt(stored[map(side)])),
    };
  }

  #print({ memory, discovered, known }: GatewayState): string {
    const { ids, namedPrimary, hasServed, isRehearsing, wasStandby, lastServed, conflict } = memory;
    const stored = {
      format: FORMAT,
      ...bySide(side => ({
        id: ids[side]?.toString(16),
        endpoints: this.#endpoints[side],
        discovered: discovered[side],
        members: known[side].map(({ url, address, identity: { memberId, protocol } }) => ({
          url,
          address,
          id: memberId.toString(16),
          protocol,
        })),
      })),
      claim: namedPrimary && {
        primary: namedPrimary.primary,
        record: JSON.parse(Buffer.from(encodePrimaryRecord(namedPrimary.record)).toString()),
      },
      served: hasServed,
      rehearsing: isRehearsing,
      was_standby: wasStandby,
      last_served: lastServed,
      conflict,
    };
    return `${JSON.stringify(stored, null, 2)}\n`;
  }
}

function withoutRevision({ memory, ...rest }: GatewayState): GatewayState {
  const lastServed = memory.lastServed && { ...memory.lastServed, revision: 0 };
  return { ...rest, memory: { ...memory, lastServed } };
}
