import { expect, test } from 'vitest';
import { loadKeyConfig } from '../../src/cli/options/load-config.ts';
import { DataDir } from '../../src/storage/data-dir/data-dir.ts';
import { CertificateFolder } from '../kit/certs.ts';

test('after a failback, --prefix=auto is resolved before the prefixes are reversed', async () => {
  using folder = new CertificateFolder();
  const [east, west] = [['http://east.invalid:2379'], ['http://west.invalid:2379']];
  await new DataDir(folder.dir).direction.write({
    sourceId: 0xbn,
    sourceEndpoints: west,
    destEndpoints: east,
  });
  // Without a user, "auto" means all keys, and needs no connection.
  const config = await loadKeyConfig({
    source: 'watch',
    dataDir: folder.dir,
    sourceEndpoints: east,
    destEndpoints: west,
    prefix: ['auto'],
    destPrefix: '/east/',
  });
  expect(config).toMatchObject({
    sourceEndpoints: west,
    prefix: ['/east/'],
    destPrefix: undefined,
    noDestPrefix: true,
  });
});
