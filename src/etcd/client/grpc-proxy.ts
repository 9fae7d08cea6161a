import { SyncerError } from '../../base/errors/errors.ts';
import type { EtcdClient } from './etcd-client.ts';
import { toId } from './int64.ts';

/**
 * Page size for reading keys through `etcd grpc-proxy`. The proxy caches the last 2,048 responses
 * regardless of size, so pages of the usual size would fill 2 GiB of its memory.
 */
export const PROXY_PAGE_BYTES = 64 * 1024;

/**
 * Returns true if the endpoint is an `etcd grpc-proxy`, which lists itself as the only member,
 * without an ID. A proxy always answers this request, so any error counts as false.
 */
export async function isGrpcProxy(client: Pick<EtcdClient, 'memberList'>): Promise<boolean> {
  try {
    const { members } = await client.memberList();
    return members?.some(({ ID }) => toId(ID) === 0n) === true;
  } catch (error) {
    if (error instanceof SyncerError) return false;
    throw error;
  }
}
