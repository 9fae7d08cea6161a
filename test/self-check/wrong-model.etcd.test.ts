// @module-tag ci
// @module-tag data-safety

import { generateKeyPairSync } from 'node:crypto';
import { mkdtempSync, rmSync, writeFileSync } from 'node:fs';
import { tmpdir } from 'node:os';
import { join } from 'node:path';
import { expect, onTestFinished, type TestContext, test } from 'vitest';
import { binariesFor } from '../kit/binaries.ts';
import { atNight } from '../kit/nightly.ts';
import { Pair } from '../kit/pair.ts';
import { bundleMutant } from '../kit/test-bundle.ts';
import { until } from '../kit/until.ts';
import { differentItems, readVisible, type Visible } from '../oracle/visible.ts';
import { BUGS, type Mistake, WRONG_ROWS } from './mistakes.ts';
import { PASSWORD, Primary } from './primary.ts';

const ALL = Object.entries({ ...WRONG_ROWS, ...BUGS });
const MISTAKES = atNight('variant', ALL) ?? ALL.filter(([name]) => name === 'nestedTxnAuth');

/** Unlike a simple token, a JWT can be older than the auth revision. */
function jwtFlag(): string {
  const dir = mkdtempSync(join(tmpdir(), 'etcd-syncer-jwt-'));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const keys = generateKeyPairSync('ec', {
    namedCurve: 'P-256',
    publicKeyEncoding: { type: 'spki', format: 'pem' },
    privateKeyEncoding: { type: 'sec1', format: 'pem' },
  });
  for (const [name, pem] of Object.entries(keys)) writeFileSync(join(dir, name), pem);
  return `--auth-token=jwt,pub-key=${dir}/publicKey,priv-key=${dir}/privateKey,sign-method=ES256`;
}

async function differences({ source, destination }: Pair): Promise<string[]> {
  const admin = { name: 'root', passwords: [PASSWORD] };
  const [expected, actual] = await Promise.all(
    [source, destination].map(({ endpoints: [url = ''] }) => readVisible({ url, admin, own: [] })),
  );
  // A password from etcd 3.4's log cannot always be copied, which `auth held` reports.
  return differentItems(unordered(expected), unordered(actual), [
    'password',
    'may read',
    'may write',
  ]);
}

/** The order of a role's permissions does not matter. */
function unordered(seen: Visible | undefined): Visible {
  expect(seen).toBeDefined();
  return new Map([...(seen ?? [])].map(([name, text]) => [name, text.split(', ').sort().join()]));
}

async function run(mistake: Mistake, { annotate }: TestContext): Promise<void> {
  const { version = '3.6.14', members = 1, flags = [], outcome = 'repaired' } = mistake;
  const env = { ETCD_SYNCER_SOURCE_PASSWORD: PASSWORD, ETCD_SYNCER_DEST_PASSWORD: PASSWORD };
  await using pair = await Pair.start({
    source: await binariesFor(version),
    destination: await binariesFor('3.6.14'),
    sourceSize: members,
    sourceFlags: ['--bcrypt-cost=4', jwtFlag(), ...flags],
    destinationFlags: ['--bcrypt-cost=4'],
    syncerArgs: ['--source-user=root', '--dest-user=root', '--source-max-learners=2'],
    syncerOptions: { env, main: await bundleMutant(mistake.mutation) },
  });
  const { source, destination, syncer } = pair;
  await destination.etcdctl(['user', 'add', `root:${PASSWORD}`]);
  await destination.etcdctl(['user', 'grant-role', 'root', 'root']);
  await using primary = new Primary(source.endpoints[0] ?? '');
  await primary.setUp();
  syncer.start();
  if (outcome === 'stopped') {
    expect(await syncer.exited()).not.toBe(0);
    expect(syncer.output).toContain('SOURCE_ENTRY_UNKNOWN');
    return;
  }
  await syncer.until(({ self_check }) => self_check?.seconds !== undefined);
  primary.startLoad();
  expect(syncer.output).not.toContain('STANDBY_DIFFERS');

  await mistake.provoke(primary);
  const startedMs = performance.now();
  if (outcome === 'warning') {
    const reached = await syncer.until(({ auth_held }) =>
      auth_held.some(({ subject }) => subject === 'new'),
    );
    expect(reached.verdict?.state).toBe('warning');
    return;
  }
  if (outcome === 'repaired') {
    await syncer.until(({ self_check }) => self_check?.repairs === 1, 120_000);
    await annotate(`repaired after ${Math.round((performance.now() - startedMs) / 1_000)} s`);
    expect((await syncer.status()).last_errors).toContainEqual(
      expect.objectContaining({ code: 'STANDBY_DIFFERS' }),
    );
  }
  await primary.stopLoad();
  await expect.poll(() => differences(pair)).toEqual([]);
  await until(async () => {
    const { conditions } = await syncer.status();
    return conditions?.some(({ name, state }) => name === 'keys' && state === 'met') === true;
  }, 'the keys to be verified again');
}

test.for(MISTAKES)('a wrong model does not go unnoticed: %s', ([, mistake], context) =>
  run(mistake, context),
);
