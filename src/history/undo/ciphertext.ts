import type { ByteString } from '../../base/model/bytes.ts';
import { resourceOf } from '../kubernetes.ts';
import { isWrite, type KeyAction } from './decide.ts';
import type { LiveObjects } from './live-objects.ts';

/** These stand in for a resource without any live object, since most resources share their keys. */
const COMMON_RESOURCES = ['secrets/', 'namespaces/'];

/**
 * Skips the objects whose encryption key may have been retired. One value that the API server cannot
 * decrypt fails every list of its resource, and keeps a restarted server from becoming ready.
 */
export async function skipRetiredKeys(
  actions: readonly KeyAction[],
  live: Pick<LiveObjects, 'rootOf' | 'useOf'>,
): Promise<void> {
  for (const each of actions) {
    const { key, before } = each.planned;
    const name = before?.encryptionKey;
    if (name === undefined || !isWrite(each.action)) continue;
    const root = await live.rootOf(key);
    let use = await live.useOf(name, resourceOf(root, key));
    for (const other of root === undefined ? [] : COMMON_RESOURCES)
      if (use === 'no objects') use = await live.useOf(name, `${root}${other}` as ByteString);
    if (use === 'used') continue;
    each.action = 'unused-key';
    each.reason = use === 'denied' ? `${name}, and other objects cannot be read` : name;
  }
}
