// @module-tag ci
// @module-tag data-safety

import { execFile } from 'node:child_process';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { Etcd3 } from 'etcd3';
import { describe, expect, test } from 'vitest';
import { MAIN } from '../kit/main-file.ts';
import { firstRelease } from '../kit/nightly.ts';
import type { Pair } from '../kit/pair.ts';
import { until } from '../kit/until.ts';
import {
  canLogIn,
  clientOf,
  enableAuth,
  outgrowLog,
  ROOT_PASSWORD,
  releasePairs,
  SYNCER_PASSWORD,
  shortLogFlags,
  startAuthPair,
} from './auth-helpers.ts';
import { filesHolding } from './files-holding.ts';

const run = promisify(execFile);
const USERS = Array.from({ length: 6 }, (_, i) => `user-${i}`);
const CHANGES = 12;
/** The pause between two login attempts of the intruder. */
const TRY_MS = 5;

/** The n-th password of a user. */
const passwordOf = (user: string, n = 0): string => `secret-of-${user}-nr-${n}-e41b`;
const known = await releasePairs(
  [
    ['3.4.23', '3.5.30'],
    ['3.5.30', '3.6.14'],
  ],
  [
    ['3.5.16', '3.5.30'],
    ['3.6.14', '3.7.1'],
  ],
);
const old = await releasePairs([['3.5.30', '3.4.23']], [['3.4.23', '3.4.23']]);

/**
 * Keeps trying passwords that must fail until it is stopped: empty ones, guesses, another user's,
 * and one that is not in use yet.
 */
class Intruder {
  readonly successfulLogins: string[] = [];
  readonly #client: Etcd3;
  readonly #done: Promise<void>;
  #stopped = false;
  attempts = 0;

  constructor(pair: Pair, users: readonly string[]) {
    this.#client = new Etcd3({ hosts: pair.destination.endpoints });
    this.#done = this.#tryAll(users);
    this.#done.catch(() => undefined);
  }

  async #tryAll(users: readonly string[]): Promise<void> {
    while (!this.#stopped) {
      for (const user of users) {
        const wrong = [
          '',
          ' ',
          user,
          'password',
          SYNCER_PASSWORD,
          passwordOf('nobody'),
          passwordOf(user, 99),
        ];
        for (const password of wrong) {
          if (await canLogIn(this.#client, user, password))
            this.successfulLogins.push(`${user} with ${password}`);
          this.attempts += 1;
          await sleep(TRY_MS);
        }
      }
    }
  }

  async stop(): Promise<void> {
    this.#stopped = true;
    await this.#done;
    this.#client.close();
  }
}

describe.each(firstRelease(known.toReversed()))('passwords, %s', (_, source, destination) => {
  test("from the log: only the source's password is ever accepted, also while it changes", async () => {
    await using pair = await startAuthPair(source, destination);
    pair.syncer.start();
    await pair.syncer.caughtUp();
    const root = await enableAuth(pair);
    const destinationClient = new Etcd3({ hosts: pair.destination.endpoints });
    await until(
      () => canLogIn(destinationClient, 'root', ROOT_PASSWORD).catch(() => false),
      'auth to be enabled',
    );
    const intruder = new Intruder(pair, USERS);
    for (const name of USERS) await root.auth.userAdd({ name, password: passwordOf(name) });
    for (const name of USERS) {
      await until(
        () => canLogIn(destinationClient, name, passwordOf(name)),
        `${name} to be able to log in`,
      );
    }
    // Not ASCII. With 3.4, which allows it, also longer than the 72 bytes that bcrypt uses.
    const odd = `pässwörd-${'x'.repeat(source.line === '3.4' ? 90 : 50)}`;
    await root.auth.userAdd({ name: 'odd', password: odd });
    await until(
      () => canLogIn(destinationClient, 'odd', odd),
      'the user with the unusual password to be able to log in',
    );
    expect(await canLogIn(destinationClient, 'odd', odd.slice(0, 40))).toBe(false);
    // While a password changes repeatedly, no older one may work once a newer one was accepted.
    const name = USERS[0] ?? '';
    const changing = (async () => {
      for (let n = 1; n <= CHANGES; n += 1) {
        await root.auth.userChangePassword({ name, password: passwordOf(name, n) });
        await sleep(100);
      }
    })();
    for (let newest = 0; newest < CHANGES;) {
      // The password may have changed several times since the last attempt.
      for (let n = newest + 1; n <= CHANGES; n += 1) {
        if (!(await canLogIn(destinationClient, name, passwordOf(name, n)))) continue;
        newest = n;
        break;
      }
      if (newest > 0)
        expect(await canLogIn(destinationClient, name, passwordOf(name, newest - 1))).toBe(false);
    }
    await changing;
    await intruder.stop();
    expect(intruder.successfulLogins).toEqual([]);
    expect(intruder.attempts).toBeGreaterThan(50);
    for (let n = 0; n < CHANGES; n += 1) {
      expect(await canLogIn(destinationClient, name, passwordOf(name, n))).toBe(false);
    }
    const status = await pair.syncer.status();
    expect(status.auth_held).toEqual([]);
    // No password appears in the log, /metrics, /status or the data directory.
    const secrets = [
      ROOT_PASSWORD,
      SYNCER_PASSWORD,
      ...USERS.map(user => passwordOf(user)),
      passwordOf(name, CHANGES),
    ];
    const published = `${pair.syncer.output}${await pair.syncer.get('/metrics')}${JSON.stringify(status)}`;
    expect(secrets.filter(secret => published.includes(secret))).toEqual([]);
    expect(published).not.toMatch(/\$2[ab]\$/);
    expect(filesHolding(pair.syncer.dataDir, secrets)).toEqual([]);
    destinationClient.close();
    root.close();
  });

  test("from a snapshot: only the source's password is ever accepted", async () => {
    await using pair = await startAuthPair(source, destination, shortLogFlags(source));
    const root = await enableAuth(pair);
    for (const name of USERS) await root.auth.userAdd({ name, password: passwordOf(name) });
    await outgrowLog(root, source);
    // Enable auth at the destination before the users arrive, so that logins can be tried
    // throughout.
    await pair.destination.etcdctl(['user', 'add', 'root:another-root']);
    await pair.destination.etcdctl(['user', 'grant-role', 'root', 'root']);
    await pair.destination.etcdctl(['auth', 'enable']);
    const intruder = new Intruder(pair, USERS);
    pair.syncer.start();
    await pair.syncer.caughtUp();
    expect(pair.syncer.output).toContain('"msg":"seeded"');
    const destinationClient = new Etcd3({ hosts: pair.destination.endpoints });
    for (const name of USERS) {
      expect([name, await canLogIn(destinationClient, name, passwordOf(name))]).toEqual([
        name,
        true,
      ]);
    }
    expect(await canLogIn(destinationClient, 'root', ROOT_PASSWORD)).toBe(true);
    expect(await canLogIn(destinationClient, 'root', 'another-root')).toBe(false);
    await intruder.stop();
    expect(intruder.successfulLogins).toEqual([]);
    expect((await pair.syncer.status()).auth_held).toEqual([]);
    destinationClient.close();
    root.close();
  });
});

describe.each(old)('passwords whose hashes the destination drops, %s', (_, source, destination) => {
  test('from the log: they are unusable and held across restarts, until they are settled manually', async () => {
    await using pair = await startAuthPair(source, destination);
    pair.syncer.start();
    await pair.syncer.caughtUp();
    const root = await enableAuth(pair);
    const destinationClient = new Etcd3({ hosts: pair.destination.endpoints });
    for (const name of USERS) await root.auth.userAdd({ name, password: passwordOf(name) });
    const heldNow = async () =>
      (await pair.syncer.status()).auth_held.map(({ subject }) => subject).sort();
    await pair.syncer.until(({ auth_held }) => auth_held.length === USERS.length + 1);
    await pair.syncer.caughtUp();
    const intruder = new Intruder(pair, USERS);
    for (const name of USERS)
      expect(await canLogIn(destinationClient, name, passwordOf(name))).toBe(false);

    await pair.syncer.kill('SIGKILL');
    pair.syncer.start();
    await pair.syncer.caughtUp();
    expect(await heldNow()).toEqual(['root', ...USERS]);
    // Set the password manually, and settle it while etcd-syncer runs.
    const syncerClient = clientOf(pair.destination.endpoints, 'syncer', SYNCER_PASSWORD);
    await syncerClient.auth.userChangePassword({ name: 'user-1', password: passwordOf('user-1') });
    const settle = () =>
      run(process.execPath, [
        MAIN,
        'auth',
        'settle',
        'user-1',
        `--data-dir=${pair.syncer.dataDir}`,
      ]);
    await settle();
    expect((await settle()).stdout).toContain('Nothing was changed.');
    expect(await heldNow()).toEqual(['root', ...USERS].filter(name => name !== 'user-1'));
    const { stdout } = await run(process.execPath, [
      MAIN,
      'auth',
      'held',
      `--data-dir=${pair.syncer.dataDir}`,
    ]);
    expect(stdout.split('\n').filter(line => line.includes('AUTH_PASSWORD_UNKNOWN'))).toHaveLength(
      USERS.length,
    );
    expect(await canLogIn(destinationClient, 'user-1', passwordOf('user-1'))).toBe(true);
    expect(await pair.syncer.get('/metrics')).toContain(`etcd_syncer_auth_held ${USERS.length}`);

    await intruder.stop();
    expect(intruder.successfulLogins).toEqual([]);
    for (const client of [destinationClient, syncerClient, root]) client.close();
  });
});
