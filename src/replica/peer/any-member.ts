import { errorText, SyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import type { Context } from '../../config/context.ts';
import type { EtcdClient } from '../../etcd/client/etcd-client.ts';
import { ClientPorts, type ClientPortsOptions, tryEachPort } from './client-ports.ts';

/** Returns the first answer from the members' client ports, or throws STANDBY_UNREACHABLE. */
export async function readAtAnyMember<T>(
  context: Context,
  options: ClientPortsOptions,
  read: (client: EtcdClient) => Promise<T>,
  signal: AbortSignal,
): Promise<T> {
  using ports = new ClientPorts(context, options);
  const answered = new AbortController();
  const until = AbortSignal.any([signal, answered.signal]);
  const readAt = async (member: Member): Promise<T> =>
    await tryEachPort(await orAborted(ports.findFor(member), until), client => {
      until.throwIfAborted();
      return orAborted(read(client), until);
    });
  try {
    return await Promise.any(options.members.map(readAt));
  } catch (failures) {
    const reasons = new Set((failures as AggregateError).errors.map(errorText));
    throw new SyncerError('STANDBY_UNREACHABLE', [...reasons].join('; '));
  } finally {
    answered.abort();
  }
}
