import { type ChildProcess, spawn } from 'node:child_process';
import { once } from 'node:events';
import { mkdtemp, rm, writeFile } from 'node:fs/promises';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { S3 } from '@aws-sdk/client-s3';
import { required } from '../../src/base/util/required.ts';
import { killOnExit } from './at-end.ts';
import { findProgram } from './find-program.ts';
import { freePortRange } from './ports.ts';
import { until } from './until.ts';

const CREDENTIALS = { accessKeyId: 'archive-writer', secretAccessKey: 'secret-of-the-writer' };
/** May only read and list. */
export const READER = { accessKeyId: 'archive-reader', secretAccessKey: 'secret-of-the-reader' };
const PORT_FLAGS = ['master', 'volume', 'filer', 's3'].flatMap(part => [
  `${part}.port`,
  `${part}.port.grpc`,
]);

/** A real S3 server on loopback: SeaweedFS. Tests that use it need the tag `weed`. */
export class Seaweed implements AsyncDisposable {
  readonly endpoint: string;
  /** An independent client with the service's own credential. */
  readonly client: S3;
  readonly #dir: string;
  readonly #child: ChildProcess;
  #buckets = 0;

  private constructor(dir: string, firstPort: number) {
    const ports = PORT_FLAGS.map((flag, i) => `-${flag}=${firstPort + i}`);
    this.#dir = dir;
    this.endpoint = `http://127.0.0.1:${firstPort + PORT_FLAGS.indexOf('s3.port')}`;
    this.#child = spawn(
      required(findProgram('WEED_BIN', ['weed']), 'SeaweedFS'),
      [
        ...['server', `-dir=${dir}`, '-ip=127.0.0.1', '-ip.bind=127.0.0.1', ...ports],
        ...['-master.peers=none', '-master.telemetry=false', '-master.volumeSizeLimitMB=1024'],
        ...['-volume.max=1000', '-volume.minFreeSpace=0', '-s3', '-s3.port.iceberg=0'],
        ...[`-s3.config=${join(dir, 's3.json')}`, `-s3.localSocket=${join(dir, 's3.sock')}`],
        `-filer.localSocket=${join(dir, 'filer.sock')}`,
      ],
      { cwd: dir, stdio: 'ignore' },
    );
    killOnExit(this.#child);
    this.client = new S3({
      endpoint: this.endpoint,
      region: 'us-east-1',
      forcePathStyle: true,
      credentials: CREDENTIALS,
      requestChecksumCalculation: 'WHEN_REQUIRED',
      responseChecksumValidation: 'WHEN_REQUIRED',
    });
  }

  static async start(): Promise<Seaweed> {
    const dir = await mkdtemp(join(tmpdir(), 'seaweed-'));
    const identity = (name: string, login: typeof CREDENTIALS, actions: readonly string[]) => ({
      name,
      credentials: [{ accessKey: login.accessKeyId, secretKey: login.secretAccessKey }],
      actions,
    });
    const identities = [
      identity('writer', CREDENTIALS, ['Admin', 'Read', 'Write', 'List']),
      identity('reader', READER, ['Read', 'List']),
    ];
    await writeFile(join(dir, 's3.json'), JSON.stringify({ identities }));
    const server = new Seaweed(dir, await freePortRange(PORT_FLAGS.length));
    await until(() => server.client.listBuckets().then(Boolean), 'SeaweedFS to respond');
    return server;
  }

  /** The variables with which the program uses this server, and no other address. */
  env(login = CREDENTIALS): Record<string, string> {
    return {
      AWS_ENDPOINT_URL: this.endpoint,
      AWS_ACCESS_KEY_ID: login.accessKeyId,
      AWS_SECRET_ACCESS_KEY: login.secretAccessKey,
      AWS_EC2_METADATA_DISABLED: 'true',
    };
  }

  /** Returns the name of a new bucket. A locked one keeps every version for a day. */
  async createBucket(kind: 'plain' | 'locked' = 'plain'): Promise<string> {
    this.#buckets += 1;
    const Bucket = `${kind}-${this.#buckets}`;
    const isLocked = kind === 'locked';
    await this.client.createBucket({
      Bucket,
      ...(isLocked && { ObjectLockEnabledForBucket: true }),
    });
    if (isLocked)
      await this.client.putObjectLockConfiguration({
        Bucket,
        ObjectLockConfiguration: {
          ObjectLockEnabled: 'Enabled',
          Rule: { DefaultRetention: { Mode: 'COMPLIANCE', Days: 1 } },
        },
      });
    return Bucket;
  }

  /** Makes every request hang until `resume`. */
  suspend(): void {
    this.#child.kill('SIGSTOP');
  }

  resume(): void {
    this.#child.kill('SIGCONT');
  }

  async [Symbol.asyncDispose](): Promise<void> {
    this.client.destroy();
    if (this.#child.kill('SIGKILL')) await once(this.#child, 'exit');
    await rm(this.#dir, { recursive: true, force: true });
  }
}
