import type { TlsSource } from '../base/tls/tls.ts';
import type { EtcdClientOptions } from '../etcd/client/connection.ts';
import { EtcdClient } from '../etcd/client/etcd-client.ts';

type MemberOptions = Pick<
  EtcdClientOptions,
  | 'user'
  | 'password'
  | 'otherLogin'
  | 'initialToken'
  | 'ownPrefix'
  | 'side'
  | 'deadlineMs'
  | 'usesHttp2'
  | 'waitsForLeader'
  | 'address'
>;

/**
 * Returns a client of one member, for a caller that checks the member's identity itself, as with a
 * URL that the member advertises. It never moves to another member. The caller still owns `tls`.
 */
export function connectToMember(url: string, tls: TlsSource, options: MemberOptions): EtcdClient {
  return new EtcdClient({ ...options, endpoints: [url], tls, sharesTls: true });
}
