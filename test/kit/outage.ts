import { utimesSync, writeFileSync } from 'node:fs';
import { join } from 'node:path';

/** Makes a stopped instance find that it lost a source with 1,000 writes per second that long ago. */
export function backdateOutage(dataDir: string, seconds: number): void {
  const file = join(dataDir, 'source-level');
  const lostAt = new Date(Date.now() - 1_000 * seconds);
  writeFileSync(file, '1000');
  utimesSync(file, lostAt, lostAt);
}
