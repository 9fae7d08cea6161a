import { hash, randomBytes } from 'node:crypto';
import { writeFile } from 'node:fs/promises';
import { join } from 'node:path';
import { chacha20poly1305 as reference } from '@noble/ciphers/chacha.js';
import { generateHybridIdentity, identityToRecipient } from 'age-encryption';
import { describe, expect, test } from 'vitest';
import { encodeHeader, headerLength } from '../../../src/history/archive/format/header.ts';
import {
  fingerprintOf,
  generateKeyPair,
  readIdentities,
  validateRecipients,
} from '../../../src/history/archive/format/keys.ts';
import { baseName, parseBaseName } from '../../../src/history/archive/format/names.ts';
import { chacha20poly1305 } from '../../../src/history/archive/format/native-chacha.ts';
import { seal, unseal } from '../../../src/history/archive/format/seal.ts';
import { openSlice, sealSlice, verifySlice } from '../../../src/history/archive/format/slice.ts';
import { newFolder } from './store-contract.ts';

const { recipient, identityFile } = await generateKeyPair();
const secret = identityFile.trim().split('\n').at(-1) ?? '';
const identities = [{ secret, fingerprint: fingerprintOf(recipient) }];

const FIELDS = {
  number: 7,
  first: 7,
  timeline: 1,
  began: 1,
  writer: '0123456789abcdef',
  cluster: 0xfedc_ba98_7654_3210n,
  source: 'raft' as const,
  after: 10,
  last: 12,
  time_ms: 2_000,
  revision: 5,
  keys: [fingerprintOf(recipient)],
  oldest: 1,
  base: { sha256: 'a'.repeat(64), name: 'bases/x', database_bytes: 9, bytes: 3 },
};
const CONTENTS = {
  facts: { min_lease_ttl: 2, eras: [{ after: 0, versions: ['3.6.14'] }], readings: [] },
  marks: [{ index: 12, timeMs: 2_000, isLate: false }],
  entries: [11, 12].map(index => ({ index, term: index, type: 0, data: Buffer.from('/secret') })),
};

describe('a slice', async () => {
  const { header, bytes } = await sealSlice(FIELDS, CONTENTS, [recipient]);
  const read = async (stored: Buffer) => await openSlice(verifySlice(7, stored), identities);

  test('round-trips its contents, and has only its header in the clear', async () => {
    expect(header).toMatchObject(FIELDS);
    expect(await read(bytes)).toEqual(CONTENTS);
    expect(bytes.includes('/secret')).toBe(false);
  });

  test('without recipients needs no key', async () => {
    const plain = await sealSlice({ ...FIELDS, keys: [] }, CONTENTS, []);
    expect(await openSlice(plain, identities)).toEqual(CONTENTS);
  });

  test('is refused with any byte altered, or cut off anywhere', async () => {
    for (let at = 0; at < bytes.length; at += 3) {
      const altered = Buffer.from(bytes);
      altered.writeUInt8(bytes.readUInt8(at) ^ 1, at);
      for (const stored of [altered, bytes.subarray(0, at)])
        await expect(read(stored)).rejects.toMatchObject({
          code: expect.stringMatching(/^ARCHIVE_/),
        });
    }
  });

  test('is refused if its checksum was adjusted to an altered body', async () => {
    const body = bytes.subarray(headerLength(bytes), -1);
    const stored = Buffer.concat([encodeHeader(FIELDS, body), body]);
    await expect(read(stored)).rejects.toThrow('is truncated or altered');
  });

  test('with a field of a later release is still read', async () => {
    const later = { ...FIELDS, base: { ...FIELDS.base, later: true } };
    expect(await read((await sealSlice(later, CONTENTS, [recipient])).bytes)).toEqual(CONTENTS);
  });

  test('is refused under another name, in a newer format, and with another key', async () => {
    expect(() => verifySlice(8, bytes)).toThrow('is a copy of slice 7');
    expect(() => verifySlice(7, Buffer.from('{"format":2}\n'))).toThrow('use a newer release');
    await expect(openSlice({ header, bytes }, [])).rejects.toThrow('--archive-identity');
    const other = [{ secret, fingerprint: 'f'.repeat(16) }];
    await expect(openSlice({ header, bytes }, other)).rejects.toThrow('another key');
  });
});

test('an object that expands beyond its limit is refused', async () => {
  const sealed = await Array.fromAsync(seal([Buffer.alloc(1e7)], [recipient]));
  const options = { name: 'bases/x', identities, maxBytes: 1e6 };
  await expect(Array.fromAsync(unseal(sealed, options))).rejects.toThrow('more than the expected');
});

test("the native cipher gives the library's results, and refuses a wrong tag", () => {
  const [key, nonce] = [hash('sha256', 'key', 'buffer'), Buffer.alloc(12, 1)];
  const cipher = chacha20poly1305(key, nonce);
  for (const plain of [Buffer.alloc(0), Buffer.alloc(65_536, 'abc')]) {
    const sealed = Buffer.from(reference(key, nonce).encrypt(plain));
    expect(sealed.equals(cipher.encrypt(plain))).toBe(true);
    expect(plain.equals(cipher.decrypt(sealed))).toBe(true);
    for (const wrong of [sealed.subarray(0, -1), sealed.subarray(0, 8), randomBytes(sealed.length)])
      expect(() => cipher.decrypt(wrong)).toThrow();
  }
});

test("a base's name round-trips its fields, and no other name parses as a base", () => {
  const base = {
    announcer: 12,
    firstSlice: 10,
    timeline: 2,
    clusterId: 0xabcn,
    index: 40,
    revision: 30,
    timeMs: Date.parse('2027-01-09T15:04:05.678Z'),
    isEncrypted: true,
  };
  const name = 'bases/000000012-10-2-abc-40-30-20270109T150405.678Z.db.zst.age';
  expect(baseName(base)).toBe(name);
  expect(parseBaseName(name)).toEqual(base);
  for (const other of [`${name}.bak`, name.replace('0109', '1909'), name.replace('-40', '-040')])
    expect(parseBaseName(other)).toBeUndefined();
});

describe('an identity file', () => {
  const read = async (contents: string | Buffer) => {
    const path = join(await newFolder(), 'key.txt');
    await writeFile(path, contents);
    return await readIdentities(path);
  };

  test.each([
    ['as written', identityFile],
    ['from Windows', `\uFEFF${identityFile.replaceAll('\n', '\r\n')}`],
    ['in UTF-16', Buffer.from(`\uFEFF${identityFile}`, 'utf16le')],
    ['pasted with spaces', `  ${secret} `],
  ])('%s gives its key', async (_, contents) => expect(await read(contents)).toEqual(identities));

  test.each([
    ['', 'has no key'],
    [recipient, 'has only a public key'],
    ['age-encryption.org/v1\n', 'is encrypted'],
    [secret.slice(0, -2), 'incomplete or mistyped'],
  ])('without a usable key names the cause, and not the contents (%#)', async (contents, cause) => {
    const { message } = await read(contents).catch(error => error);
    expect(message).toContain(cause);
    expect(message).not.toContain(secret.slice(16, 40));
  });
});

test('a new key is of the kind that every release of age reads and makes', async () => {
  expect((await generateKeyPair()).recipient).toMatch(/^age1[a-z0-9]{58}$/);
});

test('a mix of post-quantum and classic keys is refused with advice', async () => {
  const postQuantum = await identityToRecipient(await generateHybridIdentity());
  await expect(validateRecipients([recipient, postQuantum])).rejects.toThrow('age-keygen -pq');
});

test('a mistyped recipient is refused', async () => {
  await expect(validateRecipients([recipient.slice(0, -1)])).rejects.toThrow('not a usable');
});
