import { existsSync, readdirSync, readlinkSync } from 'node:fs';

/** Lists this process's open files under `dir`. */
export function openFilesIn(dir: string): string[] {
  return readdirSync('/proc/self/fd')
    .map(fd => `/proc/self/fd/${fd}`)
    .flatMap(link => (existsSync(link) ? readlinkSync(link) : []))
    .filter(path => path.startsWith(dir));
}
