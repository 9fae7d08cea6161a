import { createHash } from 'node:crypto';
import { readdirSync, readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { ERROR_CODES, type ErrorCode } from '../../src/base/errors/error-codes.ts';
import { availableReleases } from '../kit/binaries.ts';
import type { EtcdBinaries } from '../kit/binaries-types.ts';
import type { EtcdCluster } from '../kit/cluster.ts';
import type { Syncer } from '../kit/syncer.ts';
import { until } from '../kit/until.ts';

const releases = await availableReleases();

/** The etcd release that the bad-input tests use. */
export const release: EtcdBinaries = (() => {
  const found = releases.find(({ version }) => version === '3.5.30') ?? releases.at(-1);
  if (found === undefined) throw new Error('no etcd binary is available: see `npm run etcd`');
  return found;
})();

export const both = { source: release, destination: release };

/**
 * Asserts that the process exits with status 3, reports `code` on stderr and in the log, and that
 * the catalogue lists the code as fatal.
 */
export async function expectStop(syncer: Syncer, code: ErrorCode): Promise<void> {
  expect(await syncer.exited(), syncer.output.slice(-3_000)).toBe(3);
  expect(syncer.output).toContain(`\n${code}: `);
  expect(syncer.output).toContain(`"level":"fatal"`);
  expect(ERROR_CODES[code].effect).toBe('stops');
}

/**
 * Asserts that `code` appears in /status and the log while the process keeps running, and that the
 * catalogue lists the code as not fatal.
 */
export async function expectReported(syncer: Syncer, code: ErrorCode): Promise<void> {
  await syncer.until(status => status.last_errors.some(error => error.code === code));
  expect(syncer.output).toContain(`"code":"${code}"`);
  expect(syncer.output).not.toContain('"level":"fatal"');
  expect(ERROR_CODES[code].effect).not.toBe('stops');
}

/** Waits until a key has this value at the cluster. */
export async function waitForValue(
  cluster: EtcdCluster,
  key: string,
  value: string,
): Promise<void> {
  await until(
    async () => (await cluster.etcdctl(['get', key, '--print-value-only'])).trim() === value,
    `${key} to arrive`,
  );
}

/**
 * Returns everything that the process exposes: the log of all its runs, and its current HTTP
 * responses.
 */
export async function exposedText(syncer: Syncer): Promise<string> {
  const pages = await Promise.all(
    ['/status', '/metrics', '/readyz'].map(path => syncer.get(path).catch(() => '')),
  );
  return [syncer.output, ...pages].join('\n');
}

/**
 * Asserts that the process exposes none of the secrets. For a PEM key, pass each line of its body.
 */
export async function expectNoSecrets(syncer: Syncer, secrets: readonly string[]): Promise<void> {
  const text = await exposedText(syncer);
  for (const secret of secrets) {
    expect(secret.length).toBeGreaterThan(5);
    expect(text.includes(secret), `a secret of ${secret.length} characters was exposed`).toBe(
      false,
    );
    expect(text.includes(Buffer.from(secret).toString('base64'))).toBe(false);
  }
}

/** Names and digests of all files under a folder. */
export function digests(folder: string): Map<string, string> {
  const found = new Map<string, string>();
  for (const name of readdirSync(folder, { recursive: true, encoding: 'utf8' }).sort()) {
    const path = join(folder, name);
    try {
      found.set(name, createHash('sha256').update(readFileSync(path)).digest('hex'));
    } catch (error) {
      if ((error as NodeJS.ErrnoException).code !== 'EISDIR') throw error;
    }
  }
  return found;
}

/** Returns the learner's member ID at the source, as etcdctl prints it. */
export async function learnerIdAt(source: EtcdCluster, peerUrl: string): Promise<string> {
  const list = await source.etcdctl(['member', 'list']);
  const id = list
    .split('\n')
    .find(row => row.includes(peerUrl))
    ?.split(',')[0]
    ?.trim();
  if (id === undefined) throw new Error(`the learner is not in the member list: ${list}`);
  return id;
}
