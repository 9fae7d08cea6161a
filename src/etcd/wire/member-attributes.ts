import { Writer } from './cursor.ts';

/*
 * Encodes the entry that gives etcd-syncer's learner a name in the source's member list, the way
 * members publish their name and client URLs (EtcdServer.publish, publishV3):
 *
 *   3.4, 3.5  a bare v2 Request: 1 ID, 2 "PUT", 3 "/0/members/<hex>/attributes",
 *             4 JSON of membership.Attributes; all other fields except 8 and 17 are zero or
 *             empty (see internal-raft-request.ts)
 *   3.6, 3.7  InternalRaftRequest: 100 header { 1 ID },
 *             1301 { 1 member_ID, 2 { 1 name, 2 client_urls* } }
 *
 * A malformed entry crashes members permanently. The encoders therefore write exactly these forms,
 * and the tests compare their output with entries written by each etcd version.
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
  /** Empty for etcd-syncer's learner, which serves no clients. */
  readonly clientUrls: readonly string[];
}

/** Encodes an attributes entry as 3.4 and 3.5 do. Throws RangeError for invalid attributes. */
export function encodeV2Attributes(attributes: MemberAttributes): Uint8Array {
  validateAttributes(attributes);
  const { requestId, memberId, name, clientUrls } = attributes;
  // Go omits an empty list (omitempty).
  const value = clientUrls.length === 0 ? { name } : { name, clientURLs: clientUrls };
  const writer = new Writer();
  writer
    .int64Field(1, requestId)
    .textField(2, 'PUT')
    .textField(3, `/0/members/${memberId.toString(16)}/attributes`)
    .textField(4, JSON.stringify(value))
    .boolField(5, false)
    .textField(6, '')
    .uintField(7, 0);
  // Expiration, Wait, Since, Recursive, Sorted, Quorum, Time, Stream. PrevExist (8) would be a condition.
  for (let field = 9; field <= 16; field += 1) writer.uintField(field, 0);
  return writer.finish();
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

/** etcd accepts more names and URLs than the encoders do. */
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
