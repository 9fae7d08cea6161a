import type { ByteString } from '../../base/model/bytes.ts';
import type { Applied } from '../../base/model/changes.ts';
import { type KeyRange, requestRange } from '../../base/model/ranges.ts';
import { decodePayload } from '../../etcd/wire/internal-raft-request.ts';
import type { KindWith } from '../../etcd/wire/request-traits.ts';
import { type Entry, EntryType, type Request, type RequestOp } from '../../etcd/wire/types.ts';
import { bothBranches, walkTxn } from '../../etcd/wire/walk-txn.ts';
import type { Item } from './items.ts';

/*
 * Chooses what to compare with the primary. One small request cannot cover every entry. But a mistake
 * in applying entries is systematic: it affects requests of a certain shape, such as a put with a
 * lease in a nested transaction. So the sample has some entries of every shape, however rare. Pure.
 */

/** Well below etcd's default --max-txn-ops of 128. */
const KEYS_PER_QUESTION = 32;
const MAX_KEY_BYTES = 1_024;
const MAX_SHAPES = 256;
const SUBJECTS_PER_SHAPE = 64;
/** Between two questions, this many entries of each class are decoded. A catch-up skips the rest. */
const DECODED_PER_CLASS = 1_000;
const ALARM_GET = 0;
const ONE_KEY = '' as ByteString;

/** What one request to the primary should read. */
export type Question =
  | { readonly about: 'keys'; readonly ranges: readonly KeyRange[] }
  | {
      readonly about: 'item';
      readonly item: Item;
      /** The disagreements in the last answer. A write in flight does not cause the same one twice. */
      readonly suspected?: readonly string[];
    };

export class Sampler {
  readonly #isWanted: (item: Item) => boolean;
  readonly #ranges = new Strata<KeyRange>();
  readonly #items = new Strata<Item>();
  readonly #decoded = new Map<number, number>();
  readonly #repeated = new Map<Question['about'], Question>();
  #turn: Question['about'] = 'keys';
  #lastIndex = 0;

  constructor(isWanted: (item: Item) => boolean = () => true) {
    this.#isWanted = isWanted;
  }

  /** Considers a committed entry, with its result if that is known. It may be offered repeatedly. */
  add({ index, type, data }: Entry, applied?: Applied): void {
    if (index <= this.#lastIndex || data.length === 0) return;
    this.#lastIndex = index;
    if (type !== EntryType.Normal) {
      this.addItems([{ kind: 'members' }]);
      return;
    }
    // The first byte tells the request types apart, except those for users and roles.
    const entryClass = (data[0] as number) + 256 * resultClassOf(applied);
    const decoded = this.#decoded.get(entryClass) ?? 0;
    if (decoded === DECODED_PER_CLASS) return;
    this.#decoded.set(entryClass, decoded + 1);
    const payload = decodePayload(data, { v2Requests: true });
    if (payload.kind === 'v3') this.#addRequest(payload.request, String(entryClass));
  }

  addItems(items: readonly Item[], shape = ''): void {
    for (const item of items.filter(this.#isWanted)) {
      const name = 'id' in item ? item.id : 'name' in item ? item.name : undefined;
      this.#items.add(name === undefined ? item.kind : item.kind + shape, String(name), item);
    }
  }

  /** Returns the next question. At least every second one is about keys, though it may name none. */
  next(): Question {
    this.#decoded.clear();
    const question = (this.#turn === 'item' ? this.#nextItem() : undefined) ?? this.#nextKeys();
    this.#turn = question.about === 'keys' ? 'item' : 'keys';
    return question;
  }

  /** Makes this the next question of its kind. */
  repeat(question: Question): void {
    this.#repeated.set(question.about, question);
  }

  /** For a caller that cannot tell which keys a compaction has made unsafe to read; see `expectKeys`. */
  forgetKeys(): void {
    this.#ranges.take(Number.POSITIVE_INFINITY);
  }

  #nextKeys(): Question {
    const repeated = this.#takeRepeated('keys');
    return repeated ?? { about: 'keys', ranges: this.#ranges.take(KEYS_PER_QUESTION) };
  }

  #nextItem(): Question | undefined {
    const repeated = this.#takeRepeated('item');
    const [item] = repeated ? [] : this.#items.take(1);
    return item ? { about: 'item', item } : repeated;
  }

  #takeRepeated(about: Question['about']): Question | undefined {
    const question = this.#repeated.get(about);
    this.#repeated.delete(about);
    return question;
  }

  /** Both branches of a transaction count, since the wrong one may have been taken. */
  #addRequest(request: Request, entryClass: string): void {
    if (request.kind !== 'put' && request.kind !== 'delete-range' && request.kind !== 'txn') {
      this.addItems(itemsOf(request), ` ${request.kind} ${entryClass}`);
      return;
    }
    const features = new Set<string>();
    const writes: [shape: string, range: KeyRange][] = [];
    const visit = (op: RequestOp): void => {
      const range = writtenBy(op);
      if (range && range.start.length + (range.end?.length ?? 0) <= 2 * MAX_KEY_BYTES)
        writes.push([shapeOf(op), range]);
    };
    if (request.kind !== 'txn') visit(request);
    else
      walkTxn(
        request,
        txn => {
          if (txn !== request) features.add('nested');
          for (const { target, result, rangeEnd } of txn.compare)
            features.add(`${target} ${result} ${rangeEnd !== ''}`);
          return bothBranches(txn);
        },
        visit,
      );
    const context = `${entryClass} ${[...features].sort()}`;
    for (const [shape, range] of writes)
      this.#ranges.add(`${context} ${shape}`, `${range.start}\0${range.end}`, range);
  }
}

/** Bounded lists of subjects, one for each shape, which take turns. */
class Strata<Subject> {
  readonly #byShape = new Map<string, Map<string, Subject>>();

  add(shape: string, name: string, subject: Subject): void {
    if (!this.#byShape.has(shape) && this.#byShape.size < MAX_SHAPES)
      this.#byShape.set(shape, new Map());
    const subjects = this.#byShape.get(shape);
    if (subjects === undefined) return;
    subjects.delete(name);
    subjects.set(name, subject);
    if (subjects.size > SUBJECTS_PER_SHAPE) subjects.delete(subjects.keys().next().value as string);
  }

  /** Takes the newest subject of each shape in turn. */
  take(count: number): Subject[] {
    const taken: Subject[] = [];
    // A shape that is added again comes up again, after the others.
    for (const [shape, subjects] of this.#byShape) {
      if (taken.length >= count) break;
      const [name, subject] = [...subjects].at(-1) as [string, Subject];
      taken.push(subject);
      subjects.delete(name);
      this.#byShape.delete(shape);
      if (subjects.size > 0) this.#byShape.set(shape, subjects);
    }
    return taken;
  }
}

function resultClassOf(applied: Applied | undefined): number {
  if (applied === undefined) return 0;
  if (applied.outcome.kind === 'refused') return 1;
  return applied.outcome.kind === 'ambiguous' ? 2 : 3 + Math.min(applied.changes.length, 3);
}

function writtenBy(op: RequestOp): KeyRange | undefined {
  if (op.kind !== 'put' && op.kind !== 'delete-range') return undefined;
  // etcd rejects a read of the empty key, and with it the whole comparison.
  if (op.key === '') return undefined;
  return requestRange(op.key, op.kind === 'put' ? ONE_KEY : op.rangeEnd);
}

function shapeOf(op: RequestOp): string {
  if (op.kind === 'put') return `put ${op.lease !== 0n} ${op.ignoreValue} ${op.ignoreLease}`;
  return op.kind === 'delete-range' ? `delete ${Math.min(op.rangeEnd.length, 2)}` : op.kind;
}

/** The lists and the auth revision come first, because they also show every earlier mistake. */
function itemsOf(
  request: Exclude<Request, { kind: 'put' | 'delete-range' | 'txn' }>,
): readonly Item[] {
  const revision: Item = { kind: 'auth-revision' };
  switch (request.kind) {
    case 'lease-grant':
    case 'lease-revoke':
      return [{ kind: 'leases' }, { kind: 'lease', id: request.id }];
    case 'auth-enable':
    case 'auth-disable':
      return [revision, { kind: 'auth-enabled' }];
    case 'user-add':
    case 'user-delete':
    case 'user-change-password':
      return [revision, { kind: 'user', name: request.name }];
    case 'user-grant-role':
    case 'user-revoke-role':
      return [revision, { kind: 'user', name: request.user }];
    case 'role-add':
    case 'role-grant-permission':
      return [revision, { kind: 'role', name: request.name }];
    case 'role-delete':
    case 'role-revoke-permission':
      return [revision, { kind: 'role', name: request.role }];
    case 'alarm':
      return request.action === ALARM_GET ? [] : [{ kind: 'alarms' }];
    case 'range':
    case 'compaction':
    case 'lease-checkpoint':
      return [];
    default:
      request.kind satisfies KindWith<'query' | 'local'>;
      return [];
  }
}
