// Fetches archives, and unpacks them only if they have the pinned checksum.
import { createHash } from 'node:crypto';
import { mkdir, readFile, rm } from 'node:fs/promises';
import { join } from 'node:path';
import { download } from '../../test/kit/download.ts';
import { runCommand } from '../../test/kit/run-command.ts';

const MAX_DOWNLOAD_BYTES = 64 * 1024 * 1024;

/** Uses npm itself, so that its registry, proxy and cache settings apply. */
export async function unpackFromNpm(
  spec: string,
  integrity: string,
  folder: string,
): Promise<void> {
  await mkdir(folder, { recursive: true });
  const flags = ['--prefer-offline', '--loglevel=error', `--pack-destination=${folder}`];
  const file = join(folder, (await runCommand('npm', ['pack', spec, ...flags])).trim());
  const archive = await readFile(file);
  await rm(file);
  verifyChecksum(
    spec,
    `sha512-${createHash('sha512').update(archive).digest('base64')}`,
    integrity,
  );
  await unpack(archive, folder, ['--strip-components=1']);
}

export async function unpackFromUrl(url: string, checksum: string, folder: string): Promise<void> {
  const archive = await download(new URL(url), { maxBytes: MAX_DOWNLOAD_BYTES });
  verifyChecksum(url, sha256(archive), checksum);
  await unpack(archive, folder);
}

export function sha256(bytes: Buffer): string {
  return createHash('sha256').update(bytes).digest('hex');
}

export function verifyChecksum(name: string, actual: string, pinned: string): void {
  if (actual !== pinned) throw new Error(`${name} has checksum ${actual}, but ${pinned} is pinned`);
}

async function unpack(input: Buffer, cwd: string, flags: readonly string[] = []): Promise<void> {
  await runCommand('tar', ['-xzf', '-', '--no-same-owner', ...flags], { cwd, input });
}
