import { readdirSync } from 'node:fs';
import { basename } from 'node:path';
import type { DataDir } from '../../../storage/data-dir/data-dir.ts';
import { unlessAbsent } from './access.ts';

/** True if a gateway has used the directory, and no service has replicated with it. It then stands for no pair. */
export function isGatewayDirectory({ path, gateway, options, addresses }: DataDir): boolean {
  const names = unlessAbsent(() => readdirSync(path)) ?? [];
  // A `run` that was given the gateway's configuration by mistake leaves the two files.
  const ignored = ['lost+found', basename(options.path), basename(addresses.path)];
  return names.filter(name => !ignored.includes(name)).join() === basename(gateway.path);
}
