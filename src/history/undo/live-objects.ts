import { type ByteString, EMPTY_BYTES, fromByteString } from '../../base/model/bytes.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { isEtcdError, unlessDenied } from '../../etcd/client/grpc-errors.ts';
import { keyPages } from '../../etcd/paging/key-pages.ts';
import { DEFAULT_ROOT, rootMarkOf } from '../kubernetes.ts';
import { type StoredForm, storedFormOf } from '../stored-form.ts';

const MAX_ROOT_DEPTH = 8;
/** Small, because the first object usually answers a question, and each resource keeps its last page. */
const PAGE_BYTES = 256 * 1024;

export type Retry = <T>(attempt: () => Promise<T>) => Promise<T>;
export type LiveValue = Uint8Array | 'missing' | 'denied';
export type Finding = 'found' | 'only others' | 'no objects' | 'denied';
/** `denied` ends a listing. */
type LiveForm = { readonly key: ByteString; readonly form: StoredForm } | 'denied';

/** A listing that is read only as far as the questions so far have needed. */
interface Survey {
  readonly rest: AsyncIterator<LiveForm, void>;
  /** The distinct forms so far, by their JSON. */
  readonly forms: Map<string, StoredForm>;
  isDenied: boolean;
}

/** What an undo asks the cluster about Kubernetes' objects. */
export class LiveObjects {
  readonly #client: Pick<EtcdClient, 'range'>;
  readonly #retry: Retry;
  readonly #values = new Map<ByteString, Promise<LiveValue>>();
  readonly #surveys = new Map<ByteString, Survey>();

  constructor(client: Pick<EtcdClient, 'range'>, retry: Retry) {
    this.#client = client;
    this.#retry = retry;
  }

  async read(key: ByteString): Promise<LiveValue> {
    const found = await this.#retry(() =>
      unlessDenied(this.#client.range({ key: fromByteString(key) })),
    );
    if (found === undefined) return 'denied';
    const [kv] = found.kvs;
    return kv === undefined ? 'missing' : (kv.value ?? EMPTY_BYTES);
  }

  /** Like `read`, for a small value that many objects depend on. */
  readOnce(key: ByteString): Promise<LiveValue> {
    return this.#values.getOrInsertComputed(key, () => this.read(key));
  }

  /** Returns the --etcd-prefix of an object's API server, with its final slash. */
  async rootOf(key: ByteString): Promise<ByteString | undefined> {
    if (key.startsWith(DEFAULT_ROOT)) return DEFAULT_ROOT;
    const folders = key.split('/').slice(0, -1).slice(0, MAX_ROOT_DEPTH);
    for (let depth = 1; depth <= folders.length; depth += 1) {
      const root = `${folders.slice(0, depth).join('/')}/` as ByteString;
      if (typeof (await this.readOnce(rootMarkOf(root))) !== 'string') return root;
    }
    return undefined;
  }

  /** False if no API server has ever used the object's prefix here, so that no controller sees it. */
  async mayBeServed(key: ByteString): Promise<boolean> {
    const root = await this.rootOf(key);
    return root === undefined || (await this.readOnce(rootMarkOf(root))) !== 'missing';
  }

  /** Looks for an object of a certain form under the prefix. Calls must not overlap. */
  async find(prefix: ByteString, isWanted: (form: StoredForm) => boolean): Promise<Finding> {
    const survey = this.#surveys.getOrInsertComputed(prefix, () => ({
      rest: this.formsUnder(prefix),
      forms: new Map(),
      isDenied: false,
    }));
    if (survey.forms.values().some(isWanted)) return 'found';
    // A `for await` would close the listing at the first match.
    for (let next = await survey.rest.next(); !next.done; next = await survey.rest.next()) {
      if (next.value === 'denied') {
        survey.isDenied = true;
        break;
      }
      const { form } = next.value;
      survey.forms.set(JSON.stringify(form), form);
      if (isWanted(form)) return 'found';
    }
    if (survey.isDenied) return 'denied';
    return survey.forms.size > 0 ? 'only others' : 'no objects';
  }

  /** Lists the objects under the prefix again. */
  async *formsUnder(prefix: ByteString): AsyncGenerator<LiveForm, void> {
    const pages = keyPages({
      prefixes: [prefix],
      after: '' as ByteString,
      keysOnly: false,
      pageBytes: PAGE_BYTES,
      range: request => this.#client.range(request),
      retry: this.#retry,
      nameOf: key => key,
    });
    try {
      for await (const page of pages)
        for (const [key, { value }] of page) yield { key, form: storedFormOf(value) };
    } catch (error) {
      if (!isEtcdError(error, 'permission denied')) throw error;
      yield 'denied';
    }
  }
}
