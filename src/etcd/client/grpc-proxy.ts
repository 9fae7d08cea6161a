import { SyncerError } from '../../base/errors/errors.ts';
import type { EtcdClient } from './etcd-client.ts';
import { toId } from './int64.ts';

/**
 * The size of a page of keys behind `etcd grpc-proxy`. It caches the last 2,048 responses however large they are, so
 * pages of the usual size would fill 2 GiB of its memory.
 */
export const PROXY_PAGE_BYTES = 64 * 1024;

/**
 * Returns true when `etcd grpc-proxy` answers: it lists itself as the only member, without an ID. A proxy always answers
 * this request, so a refusal or a failure counts as false.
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
