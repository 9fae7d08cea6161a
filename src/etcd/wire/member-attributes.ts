import { Writer } from './cursor.ts';

/*
 * Encodes the entry that sets a member's name and client URLs (EtcdServer.publishV3):
 *
 *   InternalRaftRequest: 100 header { 1 ID }, 1301 { 1 member_ID, 2 { 1 name, 2 client_urls* } }
 *
 * A malformed entry stays in the log, and crashes members at every start. The tests therefore
 * compare the encoder's output with entries that etcd has written. etcd 3.4 does not know field
 * 1301, and crashes on it in the same way.
 */

/** Names that need no escaping in JSON and are the same bytes in UTF-8. */
const NAME = /^[A-Za-z0-9_.-]{1,64}$/;
const URL = /^https?:\/\/[A-Za-z0-9_.:[\]-]+$/;

export interface MemberAttributes {
  /**
   * Must be unique among the requests of all members, and non-zero: members panic on a request
   * without an ID.
   */
  readonly requestId: bigint;
  readonly memberId: bigint;
  /** Up to 64 letters, digits, dots, dashes and underscores. */
  readonly name: string;
  /** Empty for a member that serves no clients. */
  readonly clientUrls: readonly string[];
}

/** Encodes an attributes entry as 3.6 and 3.7 do. Throws RangeError for invalid attributes. */
export function encodeMemberAttrSet(attributes: MemberAttributes): Uint8Array {
  validateAttributes(attributes);
  const { requestId, memberId, name, clientUrls } = attributes;
  const header = new Writer(16).int64Field(1, requestId).finish();
  const inner = new Writer().textField(1, name);
  for (const url of clientUrls) inner.textField(2, url);
  const request = new Writer().int64Field(1, memberId).bytesField(2, inner.finish()).finish();
  return new Writer().bytesField(100, header).bytesField(1301, request).finish();
}

/** etcd accepts more names and URLs than the encoder does. */
export function areEncodable({
  name,
  clientUrls,
}: Pick<MemberAttributes, 'name' | 'clientUrls'>): boolean {
  return NAME.test(name) && clientUrls.every(url => URL.test(url));
}

function validateAttributes({ requestId, memberId, name, clientUrls }: MemberAttributes): void {
  if (!isId(requestId)) throw new RangeError(`invalid request ID ${requestId}`);
  if (!isId(memberId)) throw new RangeError(`invalid member ID ${memberId}`);
  if (!NAME.test(name)) throw new RangeError(`invalid member name ${JSON.stringify(name)}`);
  for (const url of clientUrls) {
    if (!URL.test(url)) throw new RangeError(`invalid client URL ${JSON.stringify(url)}`);
  }
}

function isId(id: bigint): boolean {
  return id > 0n && id < 1n << 64n;
}
