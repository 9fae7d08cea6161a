import { expect, test, vi } from 'vitest';
import { SyncerError } from '../../src/base/errors/errors.ts';
import type { ByteString } from '../../src/base/model/bytes.ts';
import type { EtcdClient } from '../../src/etcd/client/etcd-client.ts';
import { definedVersionsOf, storedFormOf } from '../../src/history/stored-form.ts';
import type { KeyAction } from '../../src/history/undo/decide.ts';
import { LiveObjects } from '../../src/history/undo/live-objects.ts';
import { skipUnreadableForms } from '../../src/history/undo/readable-forms.ts';

/** By their keys below /registry/. In a plan, undefined deletes the key. */
type Objects = Readonly<Record<string, string | undefined>>;

const bytes = (text: string): Buffer => Buffer.from(text, 'latin1');
/** A length-delimited protobuf field of less than 128 bytes. */
const field = (number: number, text: string): string =>
  String.fromCharCode(number * 8 + 2, text.length) + text;

const json = (apiVersion: string): string => JSON.stringify({ apiVersion, metadata: {} });
const protobuf = (apiVersion: string): string =>
  `k8s\0${field(1, field(1, apiVersion) + field(2, 'Kind'))}${field(2, '')}`;
const aes = (key: string): string => `k8s:enc:aescbc:v1:${key}:data`;
const kms = (keyId: string): string =>
  `k8s:enc:kms:v2:vault:${field(1, 'data')}${field(2, keyId)}${field(3, 'seed')}`;
const definition = (...versions: string[]): string =>
  JSON.stringify({
    apiVersion: 'apiextensions.k8s.io/v1beta1',
    spec: { group: 'example.com', versions: versions.map(name => ({ name })) },
  });

const PLAIN = protobuf('v1');
const [ALPHA, STABLE] = [json('example.com/v1alpha1'), json('example.com/v1')];
const [SECRET, OTHER_SECRET] = ['secrets/shop/lost', 'secrets/other/kept'];
const [CART, OTHER_CART] = ['example.com/carts/shop/lost', 'example.com/carts/shop/kept'];
const CARTS = 'apiextensions.k8s.io/customresourcedefinitions/carts.example.com';
const [JOB, OTHER_JOB] = ['cronjobs/shop/lost', 'cronjobs/shop/kept'];
const DEFAULT = 'namespaces/default';

interface Situation {
  readonly isFromBackup?: boolean;
  /** The user may not read the keys that begin with this. */
  readonly denied?: string;
  readonly onRead?: () => void;
}

function clusterWith(objects: Objects, { denied, onRead }: Situation): LiveObjects {
  const all = Object.entries(objects)
    .flatMap(([key, value]) =>
      value === undefined ? [] : { key: bytes(`/registry/${key}`), value: bytes(value) },
    )
    .sort((a, b) => a.key.compare(b.key));
  const range = async (request: { key: Buffer; range_end?: Buffer; limit?: number }) => {
    const { key: start, range_end: end, limit } = request;
    onRead?.();
    if (denied && start.toString().startsWith(`/registry/${denied}`))
      throw new SyncerError('SOURCE_PERMISSION', 'refused', {
        etcd: 'etcdserver: permission denied',
      });
    const found = all.filter(({ key }) =>
      end ? key.compare(start) >= 0 && key.compare(end) < 0 : key.equals(start),
    );
    const kvs = found.slice(0, limit);
    return { kvs, count: found.length, more: kvs.length < found.length };
  };
  return new LiveObjects({ range } as unknown as EtcdClient, attempt => attempt());
}

/** Returns the reason for each key that is skipped. The planned objects were written in their order. */
async function skipsOf(planned: Objects, live: Objects, situation: Situation = {}) {
  const values = Object.values(planned);
  const record = { createRevision: 2, modRevision: 2, lease: 0n, length: 0, isMarked: false };
  const actions = Object.keys(planned).map(
    (key, offset): KeyAction => ({
      planned: {
        key: `/registry/${key}` as ByteString,
        before:
          values[offset] === undefined ? undefined : { ...record, modRevision: 2 + offset, offset },
        after: undefined,
        isKubernetes: true,
        laterRevision: 0,
      },
      action: values[offset] === undefined ? 'delete' : 'restore',
      modRevision: 0,
      overwrites: false,
      reason: undefined,
      refusal: undefined,
    }),
  );
  await skipUnreadableForms(actions, {
    cluster: clusterWith({ [DEFAULT]: PLAIN, ...live }, situation),
    plan: { oldValue: ({ offset }) => bytes(values[offset] ?? '') },
    isFromBackup: situation.isFromBackup ?? false,
  });
  const skipped = actions.filter(({ action }) => action === 'unused-key');
  return Object.fromEntries(
    skipped.map(({ planned: { key }, reason }) => [key.slice('/registry/'.length), reason]),
  );
}

test.for<[string, Objects, Objects, Situation?]>([
  ['a key in use', { [SECRET]: aes('a') }, { [OTHER_SECRET]: aes('b'), 'secrets/z/z': aes('a') }],
  ['a KMS key in use', { [SECRET]: kms('2') }, { [OTHER_SECRET]: kms('2') }],
  [
    'plain text beside ciphertext',
    { [SECRET]: PLAIN },
    { [OTHER_SECRET]: aes('a'), 'secrets/z/z': PLAIN },
  ],
  ["the Secrets' key, for an empty resource", { [JOB]: aes('a') }, { [OTHER_SECRET]: aes('a') }],
  [
    'plain text, if only Secrets are encrypted',
    { [JOB]: protobuf('batch/v1') },
    { [OTHER_SECRET]: aes('a') },
  ],
  ['the last Secret, which was live until the undone write', { [SECRET]: PLAIN }, {}],
  [
    'a beta version in use',
    { [JOB]: protobuf('batch/v1beta1') },
    { [OTHER_JOB]: json('batch/v1beta1') },
  ],
  [
    'a version that is served',
    { [JOB]: protobuf('batch/v1beta1') },
    { [OTHER_JOB]: protobuf('batch/v1'), 'apiregistration.k8s.io/apiservices/v1beta1.batch': '{}' },
  ],
  [
    'a version that is defined',
    { [CART]: ALPHA },
    { [CARTS]: definition('v1', 'v1alpha1'), [OTHER_CART]: STABLE },
  ],
  ['an object and its definition', { [CART]: ALPHA, [CARTS]: definition('v1alpha1') }, {}],
  [
    'an older definition, with all its objects',
    { [CARTS]: definition('v1alpha1'), [CART]: ALPHA, [OTHER_CART]: undefined },
    { [CARTS]: definition('v1'), [CART]: STABLE, [OTHER_CART]: STABLE },
  ],
  [
    'a version in use, under an encrypted definition',
    { [CART]: STABLE },
    { [CARTS]: aes('a'), [OTHER_CART]: STABLE },
  ],
  [
    'anything plain where no API server runs',
    { [CART]: ALPHA, [SECRET]: 'text' },
    { [DEFAULT]: undefined },
    { isFromBackup: true },
  ],
])('writes %s', async ([, planned, live, situation]) => {
  expect(await skipsOf(planned, live, situation)).toEqual({});
});

test.for<[reason: string, key: string, value: string, live: Objects, situation?: Situation]>([
  [
    'encrypted with aescbc:v1:a',
    SECRET,
    aes('a'),
    { [OTHER_SECRET]: aes('b'), [DEFAULT]: aes('a') },
  ],
  ['encrypted with aescbc:v1:a', SECRET, aes('a'), { [OTHER_SECRET]: PLAIN }],
  ['encrypted with aescbc:v1:a', SECRET, aes('a'), { [DEFAULT]: undefined }],
  ['encrypted with aescbc:v1:\xe4', SECRET, aes('\xe4'), { [OTHER_SECRET]: aes('\xf6') }],
  [
    'encrypted with secretbox:v1:a',
    SECRET,
    'k8s:enc:secretbox:v1:a:data',
    { [OTHER_SECRET]: aes('a') },
  ],
  ['encrypted with kms:v2:vault:1', SECRET, kms('1'), { [OTHER_SECRET]: kms('2') }],
  ['damaged ciphertext', SECRET, kms(''), { [OTHER_SECRET]: kms('') }],
  ['not encrypted', SECRET, PLAIN, { [OTHER_SECRET]: kms('2') }],
  ['not encrypted', SECRET, PLAIN, {}, { isFromBackup: true }],
  ['not encrypted', JOB, protobuf('batch/v1'), { [DEFAULT]: aes('a') }],
  ['not encrypted', CART, STABLE, { [CARTS]: definition('v1'), 'example.com/tills/a': aes('a') }],
  [
    'not encrypted, and the objects',
    SECRET,
    PLAIN,
    { [OTHER_SECRET]: PLAIN },
    { denied: 'secrets/' },
  ],
  ['CBOR', CART, '\xd9\xd9\xf7', { [OTHER_CART]: STABLE }],
  [
    'API version batch/v1beta1',
    JOB,
    protobuf('batch/v1beta1'),
    { [OTHER_JOB]: protobuf('batch/v1') },
  ],
  ['API version batch/v1beta1', JOB, protobuf('batch/v1beta1'), {}],
  ['no API version', SECRET, 'text', { [OTHER_SECRET]: PLAIN }],
  ['which its definition lacks', CART, ALPHA, { [CARTS]: definition('v1'), [OTHER_CART]: ALPHA }],
  ['its definition is missing', CART, STABLE, {}],
  ['or cannot be read', CART, STABLE, { [CARTS]: definition('v1') }, { denied: CARTS }],
  ['its live objects cannot be read', CARTS, definition('v1'), {}, { denied: 'example.com/' }],
])('skips case %#: %s', async ([reason, key, value, live, situation]) => {
  expect(await skipsOf({ [key]: value }, live, situation)).toEqual({
    [key]: expect.stringContaining(reason),
  });
});

test('a definition that would make a live object unreadable is skipped, and does not count', async () => {
  const live = { [CARTS]: definition('v1'), [OTHER_CART]: STABLE };
  expect(await skipsOf({ [CART]: ALPHA, [CARTS]: definition('v1alpha1') }, live)).toEqual({
    [CARTS]: 'it lacks the version of a live object (API version example.com/v1)',
    [CART]: 'API version example.com/v1alpha1, which its definition lacks',
  });
});

test('a resource is read once, however many forms the plan has', async () => {
  const secrets = (count: number, name: string): Objects =>
    Object.fromEntries(
      Array.from({ length: count }, (_, i) => [`secrets/${name}/${i}`, kms(`${name}${i}`)]),
    );
  const readsFor = async (count: number): Promise<number> => {
    const onRead = vi.fn();
    const skips = await skipsOf(secrets(count, 'lost'), secrets(300, 'kept'), { onRead });
    expect(Object.keys(skips)).toHaveLength(count);
    return onRead.mock.calls.length;
  };
  expect(await readsFor(50)).toBe(await readsFor(1));
});

test('a malformed value has neither a key nor a version', () => {
  const oversized = `k8s:enc:kms:v2:vault:\x12\x81\x08${'x'.repeat(1025)}`;
  for (const value of ['k8s:enc:', 'k8s:enc:aescbc:v1', kms('1').slice(0, -1), oversized])
    expect(storedFormOf(bytes(value))).toEqual({ kind: 'damaged' });
  for (const value of [
    ...['', 'null', '{"apiVersion":1}', '{"apiVersion":"v1"', '['.repeat(100_000)],
    ...[json('v1\x1b[2J'), json('../v1/x'), PLAIN.slice(0, -1), `k8s\0${'\x0b'.repeat(100_000)}`],
  ]) {
    expect(storedFormOf(bytes(value))).toEqual({ kind: 'plain', apiVersion: undefined });
    expect(definedVersionsOf(bytes(value))).toBeUndefined();
  }
});

test("in an empty resource, skips an object whose encryption differs from a newer one's", async () => {
  const live = { [CARTS]: definition('v1'), [OTHER_SECRET]: aes('a') };
  expect(await skipsOf({ [CART]: STABLE, [OTHER_CART]: aes('a') }, live)).toEqual({
    [CART]: 'not encrypted',
  });
  expect(await skipsOf({ [CART]: aes('a'), [OTHER_CART]: STABLE }, live)).toEqual({
    [CART]: 'encrypted with aescbc:v1:a',
  });
});
