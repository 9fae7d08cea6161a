import { SyncerError } from '../../base/errors/errors.ts';
import { fromByteString, prefixEnd, utf8ToByteString } from '../../base/model/bytes.ts';
import type { SeatConfig } from '../../config/options/learner.ts';
import type { SourceConfig } from '../../config/options/source.ts';
import { advertiseUrls } from '../../config/own-urls.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { addCommand } from './source-members.ts';

/** Programs that promote every learner of the etcd they manage, each with the prefix of the keys it keeps there. */
const MANAGERS = [
  ['k3s/', 'k3s, which makes every learner a voter within 15 s'],
  ['rke2/', 'RKE2, which makes every learner a voter within 15 s'],
  ['openshift.io/', 'OpenShift, whose etcd operator makes learners voters'],
] as const;

/** Names the program that manages the source's members, judging by its keys; undefined = unknown. Errors: the client's. */
export async function managerOf(client: Pick<EtcdClient, 'range'>): Promise<string | undefined> {
  for (const [prefix, manager] of MANAGERS) {
    const key = utf8ToByteString(prefix);
    const range_end = fromByteString(prefixEnd(key) ?? key);
    const one = { limit: 1, keys_only: true, serializable: true };
    const { kvs } = await client.range({ key: fromByteString(key), range_end, ...one });
    if (kvs?.length === 1) return manager;
  }
  return undefined;
}

/** The error that explains why no seat is added after one was promoted, and how to go on. */
export async function promotedSeat(
  config: SourceConfig & SeatConfig,
  source: EtcdClient | undefined,
  memberId: bigint,
): Promise<SyncerError> {
  // Our user may lack the right to read those keys: then no manager is named.
  const manager = source && (await managerOf(source).catch(() => undefined));
  const who =
    manager === undefined
      ? 'Somebody ran `member promote`, or what manages the members does so with every learner, as k3s, RKE2 and operators do'
      : `Its keys are those of ${manager}`;
  const command = addCommand(config.name, advertiseUrls(config), config.sourceEndpoints);
  const text = `the seat ${memberId.toString(16)} was made a voter of the source, and has removed itself: --join adds no other. ${who}. When nothing does so any more, run: ${command}`;
  return new SyncerError('SEAT_PROMOTED', text, { command });
}
