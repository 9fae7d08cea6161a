// What the compiler leaves to do: plain JavaScript goes beside what it made, and the program may be executed.
import { chmodSync, cpSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { fileURLToPath } from 'node:url';

const root = dirname(dirname(fileURLToPath(import.meta.url)));
for (const folder of ['etcd/wire/generated', 'server/page']) {
  cpSync(join(root, 'src', folder), join(root, 'dist', folder), { recursive: true });
}
chmodSync(join(root, 'dist', 'cli', 'main.js'), 0o755);
