// Writes the public surface of a release to testdata/surface.json; test/surface.test.ts and test/upgrade/ hold later
// versions to it.
//   git worktree add ../released COMMIT && (cd ../released && npm ci && npm run build)
//   npx tsx scripts/list-surface.ts ../released && npm run format
// A release has passed that test itself, so its surface includes that of the releases before it.
import { spawnSync } from 'node:child_process';
import { mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join, resolve } from 'node:path';
import { runCommand } from '../test/kit/run-command.ts';
import { CONFIGURATIONS, listJsonFields } from '../test/upgrade/json-output.ts';
import {
  listCommands,
  listRoutes,
  programOf,
  readDeploySurface,
  readDocumentedSurface,
} from './surface.ts';

const [given] = process.argv.slice(2);
if (given === undefined) throw new Error('usage: list-surface.ts BUILT_CHECKOUT');
const checkout = resolve(given);
const json: Record<string, unknown> = {};
for (const name of CONFIGURATIONS) json[name] = await listJsonFields(name, programOf(checkout));
const surface = {
  commit: (await runCommand('git', ['rev-parse', '--short=7', 'HEAD'], { cwd: checkout })).trim(),
  commands: await listCommands(programOf(checkout)),
  ...readDocumentedSurface(checkout),
  ...readDeploySurface(checkout),
  routes: await listRoutes(programOf(checkout)),
  status: statusFields('Status'),
  gatewayStatus: statusFields('GatewayStatus'),
  json,
};
const path = join(import.meta.dirname, '../testdata/surface.json');
writeFileSync(path, `${JSON.stringify(surface, null, 2)}\n`);

/** Lists every field that /status can have. Types do not exist at run time, so the compiler names them in an error. */
function statusFields(type: string): Record<string, true> {
  const src = join(checkout, 'src');
  const file = readdirSync(src, { recursive: true, encoding: 'utf8' })
    .filter(name => name.endsWith('status.ts'))
    .find(name => readFileSync(join(src, name), 'utf8').includes(`export interface ${type} `));
  if (file === undefined) throw new Error(`${src} has no interface ${type}`);
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-surface-'));
  try {
    const lines = [
      `import type { ${type} as Status } from ${JSON.stringify(join(src, file))};`,
      "export const all: never = '' as unknown as FieldsOf<Status>;",
      readFileSync(join(import.meta.dirname, 'fields-of.ts'), 'utf8'),
    ];
    writeFileSync(join(dir, 'fields.mts'), lines.join('\n'));
    const config = {
      extends: join(checkout, 'tsconfig.json'),
      compilerOptions: {
        rootDir: '/',
        rewriteRelativeImportExtensions: false,
        typeRoots: [join(checkout, 'node_modules/@types')],
      },
      include: ['fields.mts'],
    };
    writeFileSync(join(dir, 'tsconfig.json'), JSON.stringify(config));
    const tsc = join(checkout, 'node_modules/.bin/tsc');
    const { stdout } = spawnSync(tsc, ['-p', dir, '--noErrorTruncation'], { encoding: 'utf8' });
    const [line = ''] = stdout.split('\n');
    const fields = [...line.matchAll(/"([\w.]+)"/g)].map(([, field = '']) => field);
    if (!fields.includes('verdict')) throw new Error(`the compiler did not list fields: ${stdout}`);
    return Object.fromEntries(fields.map(field => [field, true]));
  } finally {
    rmSync(dir, { recursive: true });
  }
}
