import { readFileSync } from 'node:fs';

/** Returns where the unified cgroup hierarchy is mounted, if it is writable. */
export function findCgroupRoot(): string | undefined {
  return /^\S+ (\S+) cgroup2 rw\b/m.exec(readFileSync('/proc/mounts', 'utf8'))?.[1];
}
