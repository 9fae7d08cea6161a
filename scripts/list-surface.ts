// Writes the public surface of a release to testdata/surface.json; test/surface.test.ts and test/upgrade/ hold later
// versions to it.
//   git worktree add ../released COMMIT && (cd ../released && npm ci && npm run build)
//   npx tsx scripts/list-surface.ts ../released && npm run format
import { writeFileSync } from 'node:fs';
import { join, resolve } from 'node:path';
import { runCommand } from '../test/kit/run-command.ts';
import { CONFIGURATIONS, listJsonFields } from '../test/upgrade/json-output.ts';
import {
  listCommands,
  listRoutes,
  programOf,
  readDeploySurface,
  readDocumentedSurface,
  readStatusSurface,
} from './surface.ts';

const [given] = process.argv.slice(2);
if (given === undefined) throw new Error('usage: list-surface.ts BUILT_CHECKOUT');
const checkout = resolve(given);
const json: Record<string, unknown> = {};
for (const name of CONFIGURATIONS) json[name] = await listJsonFields(name, programOf(checkout));
const surface = {
  version: (await runCommand(process.execPath, [programOf(checkout), '--version'])).trim(),
  commit: (await runCommand('git', ['rev-parse', '--short=7', 'HEAD'], { cwd: checkout })).trim(),
  commands: await listCommands(programOf(checkout)),
  ...readDocumentedSurface(checkout),
  ...readDeploySurface(checkout),
  routes: await listRoutes(programOf(checkout)),
  ...readStatusSurface(checkout),
  json,
};
const path = join(import.meta.dirname, '../testdata/surface.json');
writeFileSync(path, `${JSON.stringify(surface, null, 2)}\n`);
