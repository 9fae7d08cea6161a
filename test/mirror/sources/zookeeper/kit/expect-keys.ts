import { expect } from 'vitest';
import { until } from '../../../../kit/until.ts';
import type { Ensemble } from './ensemble.ts';
import { Shell } from './java-client.ts';
import type { RegistryPair } from './registry-pair.ts';

/** Opens the session `a` and creates these persistent nodes. */
export async function shellWith(ensemble: Ensemble, ...paths: readonly string[]): Promise<Shell> {
  const shell = new Shell(ensemble);
  await shell.run('open a 20000');
  for (const path of paths) await shell.run(`create a PERSISTENT ${path} 1`);
  return shell;
}

/** Waits until the destination has exactly these keys. */
export async function waitForKeys(pair: RegistryPair, ...keys: readonly string[]): Promise<void> {
  await until(async () => {
    expect([...(await pair.keys()).keys()], pair.syncer.output).toEqual(keys);
    return true;
  }, 'the expected keys');
}

/**
 * The destination gets a snapshot before the state does. A process that stops in between lacks the
 * evidence to refuse a restored ensemble, and saves the keys instead.
 */
export async function stopWithKeys(pair: RegistryPair, ...keys: readonly string[]): Promise<void> {
  await waitForKeys(pair, ...keys);
  await pair.syncer.caughtUp();
  await pair.syncer.kill('SIGTERM');
}
