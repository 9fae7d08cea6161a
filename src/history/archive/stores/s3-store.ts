import { hash } from 'node:crypto';
import { open } from 'node:fs/promises';
import type { SecureContext } from 'node:tls';
import {
  type CompletedPart,
  type GetObjectOutput,
  S3,
  S3ServiceException,
} from '@aws-sdk/client-s3';
import { errorText, SyncerError, systemCode } from '../../../base/errors/errors.ts';
import { lookup } from '../../../base/net/lookup.ts';
import { clientOptions } from '../../../base/tls/tls-context.ts';
import { loadTlsFiles } from '../../../base/tls/tls-files.ts';
import { NOT_TLS } from '../../../base/tls/tls-probe.ts';
import { withTimeout } from '../../../base/util/pause.ts';
import { printable } from '../../../base/util/printable.ts';
import type { Body, ListRange, Store, StoredObject } from './store.ts';

/** S3 allows 10,000 parts, so an object can have 156 GiB. */
const PART_BYTES = 16 * 1024 ** 2;
const PAGE_OBJECTS = 1_000;
const CONNECT_MS = 5_000;
/** A request has no deadline, but fails after a silence this long. */
const SILENCE_MS = 30_000;
/** Serves stores that have no regions. Amazon redirects to the bucket's own. */
const DEFAULT_REGION = 'us-east-1';
const MAX_MESSAGE_LENGTH = 200;

interface Version extends StoredObject {
  readonly versionId: string | undefined;
}

interface UnparsedResponse {
  readonly $response?: { readonly statusCode: number };
  readonly $responseBodyText?: string;
}

/** Keeps objects in a bucket, with the credentials that the AWS SDK finds. */
export class S3Store implements Store {
  readonly url: string;
  readonly #client: S3;
  readonly #bucket: string;
  readonly #prefix: string;

  /** The SDK ignores AWS_CA_BUNDLE. As in the AWS CLI, that file replaces the host's CAs. */
  static async open(url: string, endpoint: string | undefined): Promise<S3Store> {
    const material = await loadTlsFiles({ ca: process.env.AWS_CA_BUNDLE || undefined }).catch(
      (cause: unknown) => {
        throw new SyncerError('ARCHIVE_STORE', `AWS_CA_BUNDLE: ${errorText(cause)}`, {}, { cause });
      },
    );
    return new S3Store(url, endpoint, clientOptions(material).secureContext);
  }

  private constructor(url: string, endpoint: string | undefined, secureContext: SecureContext) {
    const [bucket = '', ...folders] = url.slice('s3://'.length).split('/').filter(Boolean);
    const { AWS_REGION, AWS_DEFAULT_REGION, AWS_ENDPOINT_URL_S3, AWS_ENDPOINT_URL } = process.env;
    const agent = { lookup, keepAlive: true, proxyEnv: process.env };
    this.url = url;
    this.#bucket = bucket;
    this.#prefix = folders.map(folder => `${folder}/`).join('');
    this.#client = new S3({
      ...(endpoint && { endpoint }),
      region: AWS_REGION || AWS_DEFAULT_REGION || DEFAULT_REGION,
      followRegionRedirects: true,
      forcePathStyle: Boolean(endpoint || AWS_ENDPOINT_URL_S3 || AWS_ENDPOINT_URL),
      // Other vendors' stores reject the SDK's own checksums. Object Lock accepts Content-MD5.
      requestChecksumCalculation: 'WHEN_REQUIRED',
      responseChecksumValidation: 'WHEN_REQUIRED',
      requestHandler: {
        connectionTimeout: CONNECT_MS,
        socketTimeout: SILENCE_MS,
        httpAgent: agent,
        httpsAgent: { ...agent, secureContext },
      },
    });
  }

  async *list(
    folder: string,
    signal: AbortSignal,
    { after, limit = Number.POSITIVE_INFINITY }: ListRange = {},
  ): AsyncGenerator<StoredObject> {
    try {
      let count = 0;
      // An object is complete only once the next one has been listed.
      const pageSize = Math.min(PAGE_OBJECTS, limit + 1);
      for await (const { versionId: _, ...object } of this.#oldest(
        folder,
        signal,
        pageSize,
        after,
      )) {
        yield object;
        count += 1;
        if (count === limit) return;
      }
    } catch (error) {
      throw this.#failure('list', folder, error, signal);
    }
  }

  async read(
    name: string,
    signal: AbortSignal,
    maxBytes?: number,
  ): Promise<AsyncIterable<Buffer> | undefined> {
    try {
      const latest = await this.#get(name, undefined, maxBytes, signal);
      const isVersioned = latest?.VersionId !== undefined && latest.VersionId !== 'null';
      if (latest !== undefined && !isVersioned) return this.#chunks(name, latest, signal);
      const oldest = await this.#oldestVersion(name, signal).catch((error: unknown) => {
        discard(latest);
        throw error;
      });
      if (oldest === undefined || oldest.versionId === latest?.VersionId)
        return latest && this.#chunks(name, latest, signal);
      discard(latest);
      const original = await this.#get(name, oldest.versionId, maxBytes, signal);
      return original && this.#chunks(name, original, signal);
    } catch (error) {
      throw this.#failure('read', name, error, signal);
    }
  }

  async create(name: string, body: Body, signal: AbortSignal): Promise<'created' | 'exists'> {
    try {
      if (Buffer.isBuffer(body)) {
        const request = { ...this.#target(name), ...contentOf(body), IfNoneMatch: '*' };
        await this.#client.putObject(request, { abortSignal: signal });
      } else await this.#upload(name, body.path, signal);
      return 'created';
    } catch (error) {
      // 409 means that another request for this name is in flight, and that one may still fail.
      if (statusOf(error) === 412) return 'exists';
      throw this.#failure('create', name, error, signal);
    }
  }

  /** In a versioned bucket, this only adds a delete marker. A lifecycle rule removes the version. */
  async delete(name: string, signal: AbortSignal): Promise<'deleted' | 'refused'> {
    try {
      await this.#client.deleteObject(this.#target(name), { abortSignal: signal });
      return 'deleted';
    } catch (error) {
      if (statusOf(error) === 403) return 'refused';
      throw this.#failure('delete', name, error, signal);
    }
  }

  [Symbol.dispose](): void {
    this.#client.destroy();
  }

  #target(name: string): { Bucket: string; Key: string } {
    return { Bucket: this.#bucket, Key: this.#prefix + name };
  }

  async #oldestVersion(name: string, signal: AbortSignal): Promise<Version | undefined> {
    const { value } = await this.#oldest(name, signal, PAGE_OBJECTS).next();
    return value?.name === name ? value : undefined;
  }

  /** Yields the oldest version of each name. S3 lists a name's versions together, newest first. */
  async *#oldest(
    prefix: string,
    signal: AbortSignal,
    pageSize: number,
    after?: string,
  ): AsyncGenerator<Version, undefined> {
    let pending: Version | undefined;
    let KeyMarker = after && this.#prefix + after;
    let VersionIdMarker: string | undefined;
    for (let MaxKeys = pageSize; ; MaxKeys = PAGE_OBJECTS) {
      const page = await this.#client.listObjectVersions(
        {
          Bucket: this.#bucket,
          Prefix: this.#prefix + prefix,
          MaxKeys,
          KeyMarker,
          VersionIdMarker,
        },
        { abortSignal: signal },
      );
      for (const { Key = '', Size = 0, LastModified, VersionId, IsLatest } of page.Versions ?? []) {
        const name = Key.slice(this.#prefix.length);
        if (after !== undefined && name <= after) continue;
        if (pending !== undefined && pending.name !== name) yield pending;
        const isDeleted = pending?.name === name ? pending.isDeleted : !IsLatest;
        const storedMs = LastModified?.getTime() ?? 0;
        pending = {
          name,
          bytes: Size,
          storedMs,
          isDeleted,
          isHidden: !IsLatest,
          versionId: VersionId,
        };
      }
      if (!page.IsTruncated) break;
      if (page.NextKeyMarker === KeyMarker && page.NextVersionIdMarker === VersionIdMarker)
        throw new Error('the store returns the same page again');
      ({ NextKeyMarker: KeyMarker, NextVersionIdMarker: VersionIdMarker } = page);
    }
    if (pending !== undefined) yield pending;
  }

  async #get(
    name: string,
    VersionId: string | undefined,
    maxBytes: number | undefined,
    signal: AbortSignal,
  ): Promise<GetObjectOutput | undefined> {
    const Range = maxBytes === undefined ? undefined : `bytes=0-${maxBytes - 1}`;
    const request = { ...this.#target(name), VersionId, Range };
    try {
      return await this.#client.getObject(request, { abortSignal: signal });
    } catch (error) {
      // An empty object has no range.
      if (Range && statusOf(error) === 416)
        return await this.#get(name, VersionId, undefined, signal);
      if (statusOf(error) === 404 && (error as Error).name !== 'NoSuchBucket') return undefined;
      throw error;
    }
  }

  async *#chunks(
    name: string,
    { Body }: GetObjectOutput,
    signal: AbortSignal,
  ): AsyncGenerator<Buffer> {
    try {
      yield* Body as AsyncIterable<Buffer>;
    } catch (error) {
      throw this.#failure('read', name, error, signal);
    }
  }

  /** Sends one part at a time, so that memory is bounded, and a failed request repeats little. */
  async #upload(name: string, path: string, abortSignal: AbortSignal): Promise<void> {
    await using file = await open(path, 'r');
    const { size } = await file.stat();
    const { UploadId } = await this.#client.createMultipartUpload(this.#target(name), {
      abortSignal,
    });
    const upload = { ...this.#target(name), UploadId };
    try {
      const buffer = Buffer.allocUnsafe(Math.min(PART_BYTES, size));
      const Parts: CompletedPart[] = [];
      for (let at = 0; at < size; at += PART_BYTES) {
        const part = buffer.subarray(0, Math.min(PART_BYTES, size - at));
        const { bytesRead } = await file.read(part, 0, part.length, at);
        if (bytesRead < part.length) throw new Error(`${path} has been truncated`);
        const PartNumber = Parts.length + 1;
        const request = { ...upload, ...contentOf(part), PartNumber };
        const { ETag } = await this.#client.uploadPart(request, { abortSignal });
        Parts.push({ PartNumber, ETag });
      }
      const request = { ...upload, MultipartUpload: { Parts }, IfNoneMatch: '*' };
      await this.#client.completeMultipartUpload(request, { abortSignal });
    } catch (error) {
      // If this fails too, the parts remain until the bucket's lifecycle rule removes them.
      const briefly = { abortSignal: withTimeout(new AbortController().signal, CONNECT_MS) };
      await Promise.allSettled([this.#client.abortMultipartUpload(upload, briefly)]);
      throw error;
    }
  }

  #failure(action: string, name: string, cause: unknown, signal: AbortSignal): unknown {
    if (signal.aborted) return signal.reason;
    const text = `could not ${action} s3://${this.#bucket}/${this.#prefix}${name}: ${reasonOf(cause)}`;
    return new SyncerError('ARCHIVE_STORE', text, {}, { cause });
  }
}

function contentOf(Body: Buffer): { Body: Buffer; ContentMD5: string } {
  return { Body, ContentMD5: hash('md5', Body, 'base64') };
}

function discard(response: GetObjectOutput | undefined): void {
  (response?.Body as { destroy(): void } | undefined)?.destroy();
}

function statusOf(error: unknown): number | undefined {
  return error instanceof S3ServiceException ? error.$metadata.httpStatusCode : undefined;
}

const REASONS: Readonly<Record<string, string>> = {
  CredentialsProviderError:
    'no credentials were found: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or use a profile or a role',
  NoSuchBucket: 'the bucket does not exist',
  InvalidAccessKeyId: 'the store does not know the access key',
  SignatureDoesNotMatch: 'the secret access key is wrong',
  AccessDenied: 'the credentials lack the permission',
  RequestTimeTooSkewed: "this host's clock differs too much from the store's",
};

/** OpenSSL's codes for a certificate that no trusted CA has signed. */
const UNTRUSTED = /^UNABLE_TO_(VERIFY_LEAF|GET_ISSUER)|SELF_SIGNED_CERT|^CERT_SIGNATURE_FAILURE/;

function reasonOf(error: unknown): string {
  const name = error instanceof Error ? error.name : '';
  if (Object.hasOwn(REASONS, name)) return `${REASONS[name]} (${name})`;
  const cause = error instanceof AggregateError ? error.errors[0] : error;
  if (UNTRUSTED.test(systemCode(cause) ?? ''))
    return "the store's certificate is not trusted: set AWS_CA_BUNDLE to a file with its CA";
  const [line = ''] = errorText(cause).split('\n');
  if (NOT_TLS.test(line)) return 'the address does not use TLS: check --archive-endpoint';
  // The SDK adds both fields to the error of its XML parser.
  const { $response, $responseBodyText } = Object(error) as UnparsedResponse;
  if ($response !== undefined && $responseBodyText !== undefined)
    return `the address responds with HTTP status ${$response.statusCode}, but not in the protocol of S3: check --archive-endpoint, and whether it needs https://`;
  const text = error instanceof S3ServiceException ? `${name}: ${line}` : line;
  return printable(text.slice(0, MAX_MESSAGE_LENGTH));
}
