import { SyncerError } from '../../base/errors/errors.ts';
import type { Member, MembershipState } from '../../base/model/changes.ts';
import { stringsIn } from '../../etcd/wire/conf-change.ts';

/** A serialized node of the v2 store (etcdserver/api/v2store, store.Save). */
interface V2Node {
  readonly Value?: unknown;
  readonly Children?: Readonly<Record<string, V2Node>> | null;
}

const ID = /^[0-9a-f]{1,16}$/;
/**
 * Marks the start of the v2 API's keys, which may take hundreds of megabytes. Go sorts the
 * children, so the members under "0" come first. These bytes cannot occur inside a value, where
 * quotes are escaped.
 */
const V2_KEYS_START = ',"1":{"Path":"/1",';

/**
 * Decodes the membership from the v2 store that accompanies a MsgSnap. etcd 3.4 and 3.5 recover
 * their members from it, not from the database (membership RecoverFromV2, storeMember). Throws
 * SNAPSHOT_DAMAGED.
 *
 * @param data the JSON of the v2 store, which may be truncated anywhere within its keys; empty if
 *   there is none
 */
export function decodeV2Members(data: Uint8Array): MembershipState | undefined {
  if (data.length === 0) return undefined;
  const root = (parse(withoutKeys(data)) as { Root?: V2Node } | null)?.Root;
  const top = childrenOf(childrenOf(root)['0']);
  if (top.members === undefined) return undefined;
  const members = new Map<bigint, Member>();
  for (const [name, node] of Object.entries(childrenOf(top.members))) {
    const id = idOf(name);
    const raft = attributesOf(childrenOf(node).raftAttributes);
    const attributes = attributesOf(childrenOf(node).attributes);
    members.set(id, {
      id,
      name: typeof attributes.name === 'string' ? attributes.name : '',
      peerUrls: stringsIn(raft.peerURLs),
      clientUrls: stringsIn(attributes.clientURLs),
      isLearner: raft.isLearner === true,
    });
  }
  const removed = Object.keys(childrenOf(top.removed_members)).map(idOf);
  const version = top.version?.Value;
  return {
    members,
    removed: new Set(removed),
    clusterVersion: typeof version === 'string' ? version : '',
  };
}

/**
 * Returns true if the v2 store, in the form that `decodeV2Members` accepts, contains client keys.
 */
export function holdsV2Keys(data: Uint8Array): boolean {
  const bytes = Buffer.from(data.buffer, data.byteOffset, data.byteLength);
  const start = bytes.indexOf(V2_KEYS_START);
  return start !== -1 && bytes.includes('"Path":"/1/', start);
}

function withoutKeys(data: Uint8Array): string {
  const bytes = Buffer.from(data.buffer, data.byteOffset, data.byteLength);
  const end = bytes.indexOf(V2_KEYS_START);
  return end === -1 ? bytes.toString('utf8') : `${bytes.toString('utf8', 0, end)}}}}`;
}

function childrenOf(node: V2Node | undefined): Readonly<Record<string, V2Node>> {
  return node?.Children ?? {};
}

/** The values in the store are themselves JSON. */
function attributesOf(node: V2Node | undefined): Readonly<Record<string, unknown>> {
  if (typeof node?.Value !== 'string' || node.Value === '') return {};
  const value = parse(node.Value);
  return typeof value === 'object' && value !== null ? (value as Record<string, unknown>) : {};
}

function idOf(name: string): bigint {
  if (!ID.test(name)) throw damaged(`invalid member ID ${JSON.stringify(name)}`);
  return BigInt(`0x${name}`);
}

function parse(text: string): unknown {
  try {
    return JSON.parse(text);
  } catch (error) {
    throw damaged('invalid JSON', error);
  }
}

function damaged(text: string, cause?: unknown): SyncerError {
  return new SyncerError(
    'SNAPSHOT_DAMAGED',
    `the v2 store in the snapshot message: ${text}`,
    {},
    { cause },
  );
}
