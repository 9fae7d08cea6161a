// Runs after the compiler: copies the plain JavaScript into dist/ and makes the program executable.
import { chmodSync, cpSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = dirname(dirname(fileURLToPath(import.meta.url)));
for (const folder of ['etcd/wire/generated', 'server/page']) {
  cpSync(join(root, 'src', folder), join(root, 'dist', folder), { recursive: true });
}
chmodSync(join(root, 'dist', 'cli', 'main.js'), 0o755);
