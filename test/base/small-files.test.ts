import { expect, test } from 'vitest';
import { readPem } from '../../src/base/tls/tls-files.ts';
import { readLogins } from '../../src/cli/check/logins.ts';
import { readDeletionLog } from '../../src/old-source/deletions/deletion-log.ts';

test.for([
  ['a certificate', 16, 'TLS_FILES', readPem],
  ['a list of logins', 1, 'CONFIG_FILE', readLogins],
  ["a save's list of deletions", 64, 'HISTORY_DAMAGED', readDeletionLog],
] as const)('%s without an end is refused after %i MiB', async ([, limit, code, read]) => {
  const message = `/dev/zero: the file is larger than the limit of ${limit} MiB`;
  await expect(read('/dev/zero')).rejects.toMatchObject({ code, message });
});
