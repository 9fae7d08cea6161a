import { mkdirSync, mkdtempSync, rmSync, symlinkSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, test } from 'vitest';
import { measureInCheckout } from '../../bench/in-checkout.ts';

/** Like the first releases' benchmark, it reports no samples for an unknown variant. */
const BENCHMARK = `
  const { values } = require('node:util').parseArgs({ strict: false });
  const isKnown = values.scenario === 'micro' && values.variant === 'state commit';
  const samples = isKnown ? [{ figures: { p50_us: 7 } }] : [];
  require('node:fs').writeFileSync(values.out, JSON.stringify({ scenarios: [{ samples }] }));
`;

function otherBuild() {
  const dir = mkdtempSync(join(tmpdir(), 'checkout-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  symlinkSync(join(import.meta.dirname, '../../node_modules'), join(dir, 'node_modules'));
  writeFileSync(join(dir, 'package.json'), '{ "type": "commonjs" }');
  mkdirSync(join(dir, 'bench'));
  writeFileSync(join(dir, 'bench/main.ts'), BENCHMARK);
  return { main: join(dir, 'dist/cli/main.js') };
}

test("returns the figures of the other checkout's benchmark", async () => {
  expect(await measureInCheckout(otherBuild(), 'micro', 'state commit')).toEqual({ p50_us: 7 });
});

test('fails if the other checkout lacks the variant', async () => {
  await expect(measureInCheckout(otherBuild(), 'micro', 'new stage')).rejects.toThrow(
    'has no variant "new stage"',
  );
});
