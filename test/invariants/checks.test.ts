import { readFileSync } from 'node:fs';
import { expect, test } from 'vitest';
import { REGRESSIONS } from '../simulation/world/regressions.ts';
import { CHECKS, type Proof } from './checks.ts';

function exists(proof: Proof): boolean {
  if ('script' in proof) return proof.script in REGRESSIONS;
  return readFileSync(new URL(`../${proof.file}`, import.meta.url), 'utf8')
    .split('\n')
    .some(line => /^\s*(?:test\b|\].*\(|['"`])/.test(line) && line.includes(proof.title));
}

test.each(Object.entries(CHECKS))('each check of %s has tests that exist', (_, rows) => {
  const missing = Object.entries<readonly Proof[]>(rows).flatMap(([check, proofs]) =>
    proofs.filter(proof => !exists(proof)).map(proof => ({ check, ...proof })),
  );
  expect(missing).toEqual([]);
});
