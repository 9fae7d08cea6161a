/**
 * A place that keeps objects by name, and never changes one. A name is a relative path with `/` as
 * its separator. Every failure is thrown as ARCHIVE_STORE, and leaves the outcome unknown.
 *
 * A versioned bucket appears as it would without later overwrites and delete markers: each name
 * stands for its oldest version.
 */
export interface Store extends Disposable {
  /** As the operator wrote it. */
  readonly url: string;
  /** Yields the objects below a folder such as `bases/`, in the order of their names. */
  list(folder: string, signal: AbortSignal, range?: ListRange): AsyncIterable<StoredObject>;
  /**
   * Returns undefined if there is no such object. The caller must iterate over the result.
   *
   * @param maxBytes reads only the beginning
   */
  read(
    name: string,
    signal: AbortSignal,
    maxBytes?: number,
  ): Promise<AsyncIterable<Buffer> | undefined>;
  /** The object appears whole or not at all. After a lost response, `exists` may mean this very object. */
  create(name: string, body: Body, signal: AbortSignal): Promise<'created' | 'exists'>;
  /** A missing object counts as deleted. */
  delete(name: string, signal: AbortSignal): Promise<'deleted' | 'refused'>;
}

export interface ListRange {
  /** Skips the names up to and including this one. */
  readonly after?: string;
  /** The most objects that the caller needs. */
  readonly limit?: number;
}

export interface StoredObject {
  readonly name: string;
  readonly bytes: number;
  /** By the store's clock. */
  readonly storedMs: number;
  /** True if it has been deleted, and only its version in a versioned bucket remains. */
  readonly isDeleted: boolean;
  /** True if a delete marker or a later version hides it, so that a lifecycle rule may remove it. */
  readonly isHidden?: boolean;
}

export type Body = Buffer | { readonly path: string };
