import { mkdirSync, mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { generateKeyPair } from '../../src/history/archive/format/keys.ts';
import type { Seaweed } from './seaweed.ts';
import type { Syncer } from './syncer.ts';

/** An empty archive with a new key, in a folder or a bucket. */
export class TestArchive implements Disposable {
  /** Has the key, and room for a test's other files. */
  readonly dir: string;
  readonly url: string;
  /** For every process that uses the archive. */
  readonly env: Readonly<Record<string, string>>;
  readonly recipient: string;

  private constructor(dir: string, url: string, env: Record<string, string>, recipient: string) {
    this.dir = dir;
    this.url = url;
    this.env = env;
    this.recipient = recipient;
  }

  static async create(server?: Seaweed, bucket?: string): Promise<TestArchive> {
    const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-archive-'));
    const { recipient, identityFile } = await generateKeyPair();
    writeFileSync(join(dir, 'key.txt'), identityFile, { mode: 0o600 });
    const url = server
      ? `s3://${bucket ?? (await server.createBucket())}/prod`
      : join(dir, 'store');
    if (server === undefined) mkdirSync(url);
    return new TestArchive(dir, url, server?.env() ?? {}, recipient);
  }

  get identityFile(): string {
    return join(this.dir, 'key.txt');
  }

  get locationFlags(): string[] {
    const endpoint = this.env.AWS_ENDPOINT_URL;
    return [`--archive=${this.url}`, ...(endpoint ? [`--archive-endpoint=${endpoint}`] : [])];
  }

  get writerFlags(): string[] {
    return [...this.locationFlags, `--archive-recipient=${this.recipient}`];
  }

  get readerFlags(): string[] {
    return [...this.locationFlags, `--archive-identity=${this.identityFile}`];
  }

  [Symbol.dispose](): void {
    rmSync(this.dir, { recursive: true, force: true });
  }
}

/** Waits until the status says that the archive has every write up to this moment. */
export async function untilArchived(syncer: Syncer, timeoutMs = 120_000): Promise<void> {
  const startedMs = Date.now();
  // The status knows of a write only once that has arrived.
  const arrivedMs = startedMs + 1_500;
  await syncer.until(({ archive }) => {
    const { loss_seconds = Number.POSITIVE_INFINITY } = archive ?? {};
    return Date.now() - 1_000 * loss_seconds > arrivedMs;
  }, timeoutMs);
}
