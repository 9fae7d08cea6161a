import { utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** Makes a stopped instance find that it lost a source with `rate` writes per second that long ago. */
export function backdateOutage(dataDir: string, seconds: number, rate = 1_000): void {
  const file = join(dataDir, 'source-level');
  const lostAt = new Date(Date.now() - 1_000 * seconds);
  writeFileSync(file, `${rate}`);
  utimesSync(file, lostAt, lostAt);
}
