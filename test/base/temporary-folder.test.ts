import { existsSync, mkdirSync, mkdtempSync, rmSync, statSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { dirname, join } from 'node:path';
import { expect, onTestFinished, test, vi } from 'vitest';
import { temporaryFolder } from '../../src/base/util/temporary-folder.ts';

/** Makes `system` the system's temporary folder. Only the named folders exist. */
function setUp(existing: readonly string[]): string {
  const root = mkdtempSync(join(tmpdir(), 'etcd-syncer-temporary-'));
  for (const name of existing) mkdirSync(join(root, name));
  vi.stubEnv('TMPDIR', join(root, 'system'));
  onTestFinished(() => {
    vi.unstubAllEnvs();
    rmSync(root, { recursive: true });
  });
  return root;
}

test.each([
  [['system', 'data'], 'system'],
  [['data'], 'data'],
])(
  'given %j, a private folder is created in %s and deleted with its files',
  async (existing, parent) => {
    const root = setUp(existing);
    const folder = await temporaryFolder('check-', join(root, 'data'));
    expect(dirname(folder.path)).toBe(join(root, parent));
    expect(statSync(folder.path).mode & 0o777).toBe(0o700);
    writeFileSync(join(folder.path, 'file'), '');
    await folder[Symbol.asyncDispose]();
    expect([existsSync(folder.path), existsSync(join(root, parent))]).toEqual([false, true]);
  },
);

test("if neither parent is usable, the error names the system's folder", async () => {
  const root = setUp([]);
  writeFileSync(join(root, 'data'), '');
  await expect(temporaryFolder('check-', join(root, 'data'))).rejects.toThrow(join(root, 'system'));
});
