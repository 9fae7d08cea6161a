// @module-tag ci

import { Etcd3 } from 'etcd3';
import { describe, expect, test } from 'vitest';
import { EtcdCluster } from '../../kit/cluster.ts';
import { FaultLink } from '../../kit/fault-link.ts';
import { releasesForLongSuites } from '../../kit/releases.ts';
import { UnguardedClient } from '../../kit/unguarded.ts';

const DEADLINE_MS = 1_000;
const UNREACHABLE = { code: 'DEST_UNREACHABLE' };

interface Login {
  readonly user?: string;
  readonly password?: string;
}

function clientOf(endpoint: string, { user, password }: Login = {}): UnguardedClient {
  const login = { user, password, tls: undefined };
  return new UnguardedClient({
    endpoints: [endpoint],
    ...login,
    deadlineMs: DEADLINE_MS,
  });
}

async function put(client: UnguardedClient, key: string, value = ''): Promise<void> {
  const request_put = { key: Buffer.from(key), value: Buffer.from(value) };
  const { succeeded } = await client.txnOf({ success: [{ request_put }] });
  expect(succeeded).toBe(true);
}

/** Puts until a call fails. A process keeps running for a moment after SIGSTOP is sent. */
async function putForever(client: UnguardedClient, key: string): Promise<never> {
  for (;;) await put(client, key);
}

/** Retries a put until it succeeds. The first calls may still fail on the old connection. */
async function putUntilRecovered(client: UnguardedClient, key: string): Promise<void> {
  for (;;) {
    try {
      await put(client, key);
      return;
    } catch (error) {
      expect(error).toMatchObject(UNREACHABLE);
    }
  }
}

describe.each(await releasesForLongSuites(1))('transactions, etcd $version', programs => {
  test('sequential and concurrent requests each get their own response', async () => {
    await using cluster = await EtcdCluster.start({ programs });
    const client = clientOf(cluster.endpoints[0] ?? '');
    for (let i = 0; i < 5; i += 1) await put(client, `one-${i}`);
    await Promise.all(Array.from({ length: 20 }, (_, i) => put(client, `many-${i}`, `${i}`)));
    using reader = new Reader(cluster);
    expect(await reader.values('many-')).toEqual(
      Object.fromEntries(Array.from({ length: 20 }, (_, i) => [`many-${i}`, `${i}`])),
    );
    expect(Object.keys(await reader.values('one-'))).toHaveLength(5);
    client.close();
  });

  test('an abort cancels a request long before its deadline', async () => {
    await using cluster = await EtcdCluster.start({ programs });
    const [member] = cluster.members;
    const client = clientOf(cluster.endpoints[0] ?? '');
    await put(client, 'a');
    member?.signal('SIGSTOP');
    const stop = new AbortController();
    const response = client.txn(new Uint8Array(0), 3_600, stop.signal);
    const stopped = expect(response).rejects.toMatchObject(UNREACHABLE);
    stop.abort();
    await stopped;
    member?.signal('SIGCONT');
    client.close();
  });

  test('recovers after a connection reset, a server crash and a server freeze', async () => {
    await using cluster = await EtcdCluster.start({ programs });
    const [member] = cluster.members;
    await using link = await FaultLink.start(cluster.endpoints[0] ?? '');
    const client = clientOf(link.url);
    await put(client, 'a');
    link.reset();
    await putUntilRecovered(client, 'reset');
    await put(client, 'b');
    await member?.stop('SIGKILL');
    await expect(put(client, 'lost')).rejects.toMatchObject(UNREACHABLE);
    member?.start();
    await putUntilRecovered(client, 'restarted');
    await put(client, 'c');
    member?.signal('SIGSTOP');
    await expect(putForever(client, 'late')).rejects.toMatchObject(UNREACHABLE);
    member?.signal('SIGCONT');
    await putUntilRecovered(client, 'thawed');
    client.close();
  });

  test('renews an outdated token, and reports a lost permission', async () => {
    await using cluster = await EtcdCluster.start({ programs });
    const endpoint = cluster.endpoints[0] ?? '';
    const admin = new Etcd3({ hosts: [endpoint] });
    for (const name of ['root', 'writer']) {
      await admin.user(name).create('secret');
      await admin.user(name).addRole('root');
    }
    await admin.auth.authEnable();
    admin.close();
    const root = new Etcd3({ hosts: [endpoint], auth: { username: 'root', password: 'secret' } });
    const client = clientOf(endpoint, { user: 'writer', password: 'secret' });
    await put(client, 'a');
    // This gives the client's token an old auth revision.
    await root.role('other').create();
    await put(client, 'renewed');
    await root.user('writer').removeRole('root');
    await expect(put(client, 'refused')).rejects.toMatchObject({ code: 'DEST_PERMISSION' });
    expect(await root.get('refused').string()).toBeNull();
    expect(await root.get('renewed').string()).toBe('');
    client.close();
    root.close();
  });
});

class Reader {
  readonly #client: Etcd3;

  constructor(cluster: EtcdCluster) {
    this.#client = new Etcd3({ hosts: cluster.endpoints });
  }

  async values(prefix: string): Promise<Record<string, string>> {
    return await this.#client.getAll().prefix(prefix).strings();
  }

  [Symbol.dispose](): void {
    this.#client.close();
  }
}
