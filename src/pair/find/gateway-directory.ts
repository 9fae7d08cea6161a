import { readdirSync } from 'node:fs';
import { basename } from 'node:path';
import type { DataDir } from '../../storage/data-dir/data-dir.ts';
import { unlessAbsent } from './access.ts';

/** True if a gateway has used the directory, and no service has. It then stands for no pair. */
export function isGatewayDirectory(dataDir: DataDir): boolean {
  const names = unlessAbsent(() => readdirSync(dataDir.path)) ?? [];
  return names.filter(name => name !== 'lost+found').join() === basename(dataDir.gateway.path);
}
