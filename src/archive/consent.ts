import { stat } from 'node:fs/promises';
import { makeDirectory, removeFile, replaceFile } from '../base/util/files.ts';
import { unlessMissing } from '../base/util/unless-missing.ts';
import type { Consent } from '../history/archive/ship/options.ts';
import type { DataDir } from '../storage/data-dir/data-dir.ts';

/** A command may run as another user than the service, so only the file's existence and time count. */
const TEXT = '`etcd-syncer resync` lets the archive follow a restored or replaced primary once.\n';

/** Lets the archive begin one timeline with any cluster. The service may be running. */
export async function consentToFollow(dataDir: DataDir): Promise<void> {
  await makeDirectory(dataDir.root.path);
  await replaceFile(dataDir.archiveConsent, TEXT);
}

export function consentIn({ archiveConsent: path }: DataDir): Consent {
  return {
    givenMs: async () => (await unlessMissing(stat(path)))?.mtimeMs,
    revoke: () => removeFile(path),
  };
}
