import * as z from 'zod';
import { APPLIES } from '../../base/model/configuration.ts';
import { type OptionTable, secretFile, type ValuesOf } from '../option.ts';
import { duration, flag, httpUrl, list, path, text } from '../values.ts';

const BUCKET_URL = /^s3:\/\/[a-z0-9][\w.-]{1,254}(\/[\w.=+-]+)*$/;
const SCHEME = /^\w+:\/\//;

/** A bucket with an optional prefix, or a folder. */
const location = text
  .transform(value =>
    value
      .replace(/^file:\/\/(?=\/)/i, '')
      .replace(/^S3:/, 's3:')
      .replace(/(?<=[^/])\/+$/, ''),
  )
  .refine(
    value => !SCHEME.test(value) || BUCKET_URL.test(value),
    "must be s3://BUCKET/PREFIX or a folder. A prefix has only ASCII letters, digits and _.=+-/, and the address of a store other than Amazon's goes in --archive-endpoint",
  )
  .pipe(path);

const recipient = text
  .refine(value => !/AGE-SECRET-KEY/i.test(value), {
    error: 'must be the public key, which begins with age1, and not the private one',
    abort: true,
  })
  .regex(/^age1[a-z0-9]+$/, 'must be an age public key, which begins with age1');

const READERS = ['run', 'check', 'status', 'history', 'undo'] as const;
const NEEDS_ARCHIVE = { appliesTo: APPLIES.etcdSource, needs: { option: 'archive' } } as const;

/** Options for writing and reading an archive (src/history/archive). */
export const ARCHIVE_OPTIONS = {
  archive: {
    schema: location.optional(),
    placeholder: '<url>',
    help: "where the primary's writes are archived: s3://BUCKET/PREFIX, or a folder",
    commands: READERS,
    appliesTo: APPLIES.etcdSource,
    refusedIn: { zookeeper: 'an archive needs an etcd source' },
  },
  archiveEndpoint: {
    schema: httpUrl.optional(),
    placeholder: '<url>',
    help: "the address of an S3-compatible store (default: Amazon's, or AWS_ENDPOINT_URL)",
    commands: READERS,
    ...NEEDS_ARCHIVE,
  },
  archiveRecipient: {
    schema: list(recipient).max(32, 'must have at most 32 keys'),
    default: [],
    placeholder: '<keys>',
    help: 'age public keys to encrypt the archive with; the private key of any one of them decrypts it',
    commands: ['run'],
    ...NEEDS_ARCHIVE,
  },
  archiveUnencrypted: {
    schema: flag,
    default: false,
    help: 'write the archive without encryption, so that all readers of the store can read every value',
    commands: ['run'],
    ...NEEDS_ARCHIVE,
  },
  archiveIdentity: {
    ...secretFile('file with the private key that decrypts the archive; the service needs none'),
    commands: ['check', 'history', 'undo'],
    ...NEEDS_ARCHIVE,
  },
  archiveInterval: {
    schema: duration.pipe(
      z.number().min(1, 'must be at least 1s').max(3_600, 'must be 1h or less'),
    ),
    default: '5s',
    placeholder: '<duration>',
    plausibleSeconds: { max: 300 },
    help: 'how often new writes are uploaded, which is about as much as a restore can lose',
    commands: ['run', 'check'],
    ...NEEDS_ARCHIVE,
  },
  archiveRetention: {
    schema: duration,
    default: '30d',
    placeholder: '<duration>',
    plausibleSeconds: { min: Number.POSITIVE_INFINITY, unit: 'h' },
    help: 'how far back the archive reaches; 0 deletes nothing',
    commands: ['run'],
    ...NEEDS_ARCHIVE,
  },
} as const satisfies OptionTable;

export interface ArchiveConfig extends ValuesOf<typeof ARCHIVE_OPTIONS> {}
