/*
 * Spawned by password-memory.test.ts, which searches this process's memory. Entries with plaintext
 * passwords take the same path as those from an etcd 3.4 member. The fixture writes each password
 * in place, so it leaves no copies of its own.
 */

import { FrameBuffer } from '../../../src/etcd/wire/frame-buffer.ts';
import { redactEntries } from '../../../src/etcd/wire/redact-passwords.ts';
import { hashPasswords } from '../../../src/learner/node/hash-passwords.ts';

const ENTRIES = 20;
const PASSWORD_BYTES = 32;
const NAME = 'name-of-the-user';
/** This password deliberately stays in memory, to prove that the search works. */
const KEPT = 99;

/** @param {Uint8Array} target @param {number} at @param {number} number */
function writePassword(target, at, number) {
  for (let i = 0; i < PASSWORD_BYTES; i += 1)
    target[at + i] = 97 + ((number * 7 + i * (i + number) * 3) % 26);
}

/** An auth_user_add (1100) with name (1) and password (2), reassembled from two stream chunks. */
function received(number) {
  const data = entryData(number);
  const middle = data.length - PASSWORD_BYTES / 2;
  const frames = new FrameBuffer();
  for (const piece of [data.subarray(0, middle), data.subarray(middle)]) frames.push(piece);
  return frames.take(data.length);
}

/** Allocates outside the V8 heap, like data received from a socket. */
function entryData(number) {
  const inner = 2 + NAME.length + 2 + PASSWORD_BYTES;
  const data = new Uint8Array(new ArrayBuffer(3 + inner));
  data.set([0xe2, 0x44, inner, 0x0a, NAME.length]);
  data.set(Buffer.from(NAME), 5);
  data.set([0x12, PASSWORD_BYTES], 5 + NAME.length);
  writePassword(data, 7 + NAME.length, number);
  return data;
}

const kept = new Uint8Array(new ArrayBuffer(4_096));
writePassword(kept, 0, KEPT);
let hashed = 0;
for (let number = 0; number < ENTRIES; number += 1) {
  const passwords = [];
  redactEntries([{ index: 1, term: 1, type: 0, data: received(number) }], (_, password) =>
    passwords.push(password),
  );
  const hashes = await hashPasswords(passwords);
  hashed += hashes.filter(hash => hash !== undefined).length;
}
process.stdout.write(`${hashed}\n`);
// Stay alive until killed.
setInterval(() => kept.length, 60_000);
