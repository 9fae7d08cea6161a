import * as crypto from 'node:crypto';
import { currentHost } from '../machine/scheduler.ts';

export const { createHash, createHmac, hash, timingSafeEqual } = crypto;

export function randomBytes(length: number): Buffer {
  const { dice } = currentHost().network;
  const bytes = Buffer.allocUnsafe(length);
  for (let i = 0; i < length; i += 1) bytes[i] = dice.roll(256);
  return bytes;
}

export function randomInt(max: number): number {
  return currentHost().network.dice.roll(max);
}

export function randomUUID(): string {
  return randomBytes(16)
    .toString('hex')
    .replace(/(.{8})(.{4})(.{4})(.{4})/, '$1-$2-$3-$4-');
}
