import { storeAsOf } from './as-of.ts';
import { FolderStore } from './folder-store.ts';
import type { Store } from './store.ts';

export interface StoreOptions {
  /** s3://BUCKET/PREFIX, or a folder. */
  readonly url: string;
  /** For S3's protocol at another vendor. */
  readonly endpoint?: string | undefined;
  /** See `storeAsOf`. */
  readonly asOfMs?: number | undefined;
}

export function isBucket(url: string): boolean {
  return url.startsWith('s3://');
}

/** Sends no request. The AWS SDK is loaded only for a bucket. */
export async function openStore({ asOfMs, ...location }: StoreOptions): Promise<Store> {
  if (asOfMs !== undefined) return storeAsOf(await openStore(location), asOfMs);
  const { url, endpoint } = location;
  if (!isBucket(url)) return new FolderStore(url);
  const { S3Store } = await import('./s3-store.ts');
  return await S3Store.open(url, endpoint);
}
