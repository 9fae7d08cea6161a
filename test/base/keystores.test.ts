import { writeFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { loadTlsFiles } from '../../src/base/tls/tls-files.ts';
import { CertificateFolder } from '../kit/certs.ts';

// Only the first bytes of a keystore identify its format.
test.each([
  [
    'JKS',
    'feedfeed000000020000000100000001',
    /Java keystore.*keytool -importkeystore.*openssl pkcs12/,
  ],
  ['PKCS12', '30820a0c020103308209b606092a8648', /PKCS12 keystore.*openssl pkcs12/],
])('a %s file is refused with the commands that convert it', async (_, start, advice) => {
  using folder = new CertificateFolder();
  const store = folder.write('store', '');
  writeFileSync(store, Buffer.from(start, 'hex'));
  for (const files of [{ ca: store }, { cert: store }, { cert: store, key: store }]) {
    await expect(loadTlsFiles(files)).rejects.toThrow(advice);
  }
});
