import {
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { isUntouchedSample, NewFiles } from '../../src/init/new-files.ts';

const SAMPLE = readFileSync('deploy/systemd/config.yaml', 'utf8');

function install(text: string) {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-sample-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const path = join(dir, 'config.yaml');
  writeFileSync(path, text);
  return { dir, path };
}

test('only an exact copy counts as the sample', () => {
  const { dir, path } = install(SAMPLE);
  symlinkSync(path, join(dir, 'link'));
  const edited = install(SAMPLE.replace('10.0.0.1', '10.0.0.7')).path;
  const paths = [path, edited, dir, join(dir, 'link'), join(dir, 'absent')];
  expect(paths.filter(isUntouchedSample)).toEqual([path]);
});

test.for([
  { outcome: 'is gone after a success', isKept: true, text: 'new' },
  { outcome: 'returns after a failure', isKept: false, text: SAMPLE },
])('a replaced sample $outcome', ({ isKept, text }) => {
  const { dir, path } = install(SAMPLE);
  {
    using files = new NewFiles();
    files.setAside(path);
    files.write(path, 'new');
    if (isKept) files.keep();
  }
  expect(readdirSync(dir)).toEqual(['config.yaml']);
  expect(readFileSync(path, 'utf8')).toBe(text);
});
