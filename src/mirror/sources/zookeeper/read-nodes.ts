import type { ByteString } from '../../../base/model/bytes.ts';
import type { ClientNode, ZooKeeperClient } from './client.ts';
import { ROOT } from './keys.ts';
import { covers, type Scope } from './scope.ts';

/**
 * Pipelined reads in flight. A server answers thousands per second that way, but only hundreds one
 * at a time.
 */
export const READS_IN_FLIGHT = 200;
/** getChildren requests in flight. In a Dubbo registry, one reply can have megabytes. */
const LISTS_IN_FLIGHT = 8;

/**
 * Reads the subtrees in `scope` as a client, parents first. Writes continue meanwhile, so the
 * result is not a point-in-time view. Throws unless all nodes were read.
 *
 * @param onNode called with one node at a time
 */
export async function readNodes(
  client: Pick<ZooKeeperClient, 'read' | 'children'>,
  scope: Scope,
  onNode: (path: ByteString, node: ClientNode) => Promise<void> | void,
): Promise<void> {
  const unread = [...scope.roots];
  // Nodes that were read, but whose children have not been listed yet.
  const unlisted: ByteString[] = [];
  const list = async (parent: ByteString): Promise<void> => {
    const prefix = parent === ROOT ? ROOT : `${parent}/`;
    for (const name of await client.children(parent)) unread.push((prefix + name) as ByteString);
  };
  while (unread.length + unlisted.length > 0) {
    if (unread.length < READS_IN_FLIGHT)
      await Promise.all(unlisted.splice(-LISTS_IN_FLIGHT).map(list));
    const paths = unread.splice(-READS_IN_FLIGHT).filter(path => covers(scope, path));
    const nodes = await Promise.all(paths.map(path => client.read(path)));
    for (const [i, path] of paths.entries()) {
      const node = nodes[i];
      if (node === undefined) continue;
      await onNode(path, node);
      if (node.children > 0) unlisted.push(path);
    }
  }
}
