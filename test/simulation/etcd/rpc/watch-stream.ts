import { status } from '@grpc/grpc-js';
import { asGrpcError, etcdError } from '../errors.ts';
import type { ModelMember } from '../member.ts';
import { contains, FROM_KEY, type KeyRange, type Row, type Store } from '../store/store.ts';
import { PermissionType } from '../wire/auth.ts';
import type { Input } from '../wire/codec.ts';
import {
  type Event,
  EventType,
  type WatchCreateRequest,
  WatchRequest,
  WatchResponse,
} from '../wire/kv.ts';
import type { ServerCall } from './call.ts';
import { accessOf } from './caller.ts';
import { headerOf, type Service } from './service.ts';

/** The watch ID of a refusal, and of a progress report for the whole stream. */
const NO_WATCH = -1;
/** How often etcd serves the watchers that are behind. */
const SYNC_MS = 100;
const MAX_BATCH_REVISIONS = 1_000;
const PROGRESS_NOTIFY_MS = 600_000;
const GO_CODE_NAMES: Readonly<Record<number, string>> = {
  [status.INVALID_ARGUMENT]: 'InvalidArgument',
  [status.PERMISSION_DENIED]: 'PermissionDenied',
  [status.UNAUTHENTICATED]: 'Unauthenticated',
};

interface Watcher extends WatchCreateRequest {
  /** The first revision that it has not been sent. */
  next: number;
  /** False while it waits to be sent history. */
  isSynced: boolean;
  /** True if it has had no event since the last periodic progress report. */
  isIdle: boolean;
}

export const WATCH_SERVICE: Service = {
  'Watch/Watch': (member, call) => {
    const stream = new WatchStream(member, call);
    member.watchStreams.add(stream);
    call.onClose(() => member.watchStreams.delete(stream));
    return message => stream.receive(message);
  },
};

/** serverWatchStream in v3rpc/watch.go, with its share of mvcc/watchable_store.go. */
export class WatchStream {
  readonly #member: ModelMember;
  readonly #call: ServerCall;
  readonly #watchers = new Map<number, Watcher>();
  #nextId = 0;

  constructor(member: ModelMember, call: ServerCall) {
    this.#member = member;
    this.#call = call;
    member.after(PROGRESS_NOTIFY_MS, () => this.#notifyIdle());
  }

  get size(): number {
    return this.#watchers.size;
  }

  receive(message: Buffer): void {
    const { create, cancel, progress } = WatchRequest.decode(message);
    if (create !== undefined) this.#create({ ...create, key: create.key || '\0' });
    else if (cancel !== undefined && this.#watchers.delete(cancel.watchId))
      this.#send({ watchId: cancel.watchId, canceled: true });
    else if (progress !== undefined) this.#reportProgress([...this.#watchers.values()], NO_WATCH);
  }

  /** Call this after each new revision. */
  notify(): void {
    for (const watcher of this.#watchers.values()) if (watcher.isSynced) this.#sendEvents(watcher);
  }

  /** watchableStore.Restore. Call this when a snapshot has replaced the store. */
  restored(): void {
    for (const watcher of this.#watchers.values()) if (watcher.isSynced) this.#syncLater(watcher);
  }

  #create(request: WatchCreateRequest): void {
    const cancelReason = this.#refusalOf(request);
    if (cancelReason !== undefined) {
      this.#send({ watchId: NO_WATCH, created: true, canceled: true, cancelReason });
      return;
    }
    const { revision } = this.#member.state.store;
    const watchId = request.watchId || this.#unusedId();
    const next = request.startRevision || revision + 1;
    const watcher = { ...request, watchId, next, isSynced: true, isIdle: true };
    this.#watchers.set(watchId, watcher);
    this.#send({ watchId, created: true });
    if (next <= revision) this.#syncLater(watcher);
  }

  #refusalOf({ key, rangeEnd, startRevision, watchId }: WatchCreateRequest): string | undefined {
    if (startRevision < 0) return etcdError('compacted').details;
    const denial = this.#denialOf({ key, rangeEnd });
    if (denial !== undefined) return denial;
    if (rangeEnd !== '' && rangeEnd !== FROM_KEY && key >= rangeEnd)
      return 'mvcc: watcher range is empty';
    if (watchId !== 0 && this.#watchers.has(watchId))
      return 'mvcc: duplicate watch ID provided on the WatchStream';
    return undefined;
  }

  /** Access is checked only when a watch is created. The reason is an error as Go prints it. */
  #denialOf(range: KeyRange): string | undefined {
    try {
      accessOf(this.#member, this.#call).requireRange(PermissionType.Read, range);
      return undefined;
    } catch (error) {
      const { code, details } = asGrpcError(error);
      return `rpc error: code = ${GO_CODE_NAMES[code]} desc = ${details}`;
    }
  }

  #unusedId(): number {
    while (this.#watchers.has(this.#nextId)) this.#nextId += 1;
    return this.#nextId++;
  }

  #syncLater(watcher: Watcher): void {
    const member = this.#member;
    watcher.isSynced = false;
    member.after(1 + member.network.dice.roll(SYNC_MS), () => this.#sync(watcher));
  }

  /** A compacted watcher stays on the stream, and blocks its progress reports until it is cancelled. */
  #sync(watcher: Watcher): void {
    const { watchId } = watcher;
    const { compacted, revision } = this.#member.state.store;
    if (this.#watchers.get(watchId) !== watcher) return;
    if (watcher.next < compacted) {
      this.#send({ watchId, canceled: true, compactRevision: compacted }, 0);
      return;
    }
    this.#sendEvents(watcher);
    if (watcher.next > revision) watcher.isSynced = true;
    else this.#syncLater(watcher);
  }

  #sendEvents(watcher: Watcher): void {
    const { store } = this.#member.state;
    const rows = store.rowsAfter(watcher.next - 1).filter(({ kv }) => contains(watcher, kv.key));
    const unsent = [...new Set(rows.map(({ revision }) => revision))][MAX_BATCH_REVISIONS];
    watcher.next = unsent ?? Math.max(watcher.next, store.revision + 1);
    const events = rows
      .filter(({ revision }) => revision < watcher.next)
      .map(row => eventOf(row, watcher, store))
      .filter(({ type }) => !watcher.filters.includes(type));
    if (events.length === 0) return;
    watcher.isIdle = false;
    this.#send({ watchId: watcher.watchId, events });
  }

  /** watchableStore.progressIfSync. */
  #reportProgress(watchers: readonly Watcher[], watchId: number): void {
    const { revision } = this.#member.state.store;
    const isCurrent = (each: Watcher): boolean => each.isSynced && each.startRevision <= revision;
    if (watchers.length > 0 && watchers.every(isCurrent)) this.#send({ watchId });
  }

  #notifyIdle(): void {
    if (!this.#call.isOpen) return;
    this.#member.after(PROGRESS_NOTIFY_MS, () => this.#notifyIdle());
    for (const watcher of this.#watchers.values()) {
      if (watcher.progressNotify && watcher.isIdle)
        this.#reportProgress([watcher], watcher.watchId);
      watcher.isIdle = true;
    }
  }

  #send(response: Input<typeof WatchResponse>, revision?: number): void {
    const header = headerOf(this.#member, revision);
    this.#call.write(WatchResponse.encode({ ...response, header }));
  }
}

function eventOf(
  { revision, isTombstone, kv }: Row,
  watcher: Watcher,
  store: Store,
): Input<typeof Event> & { readonly type: number } {
  const hasPrevious = kv.createRevision !== revision && revision > store.compacted;
  return {
    type: isTombstone ? EventType.Delete : EventType.Put,
    kv: isTombstone ? { ...kv, modRevision: revision } : kv,
    prevKv: watcher.prevKv && hasPrevious ? store.get(kv.key, revision - 1) : undefined,
  };
}
