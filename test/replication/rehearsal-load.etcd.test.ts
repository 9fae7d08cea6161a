// @module-tag ci
// @module-tag data-safety

import { readFileSync } from 'node:fs';
import { expect } from 'vitest';
import { bulkKey, fill, forEachKey } from '../kit/bulk.ts';
import { Authority, CertificateFolder } from '../kit/certs.ts';
import type { EtcdCluster } from '../kit/cluster.ts';
import { Load, PAUSE_MS } from '../kit/load.ts';
import { nightlyTest } from '../kit/nightly.ts';
import type { Syncer } from '../kit/syncer.ts';
import { until } from '../kit/until.ts';
import { hashesOf } from '../replica/kit/ordinary-pair.ts';
import {
  isRehearsing,
  REHEARSE,
  revisionOf,
  run,
  startPair,
  UNDO,
  untilReceived,
} from './rehearsal-kit.ts';

interface Row {
  readonly key: string;
  readonly value?: string;
  readonly lease?: number;
  readonly mod_revision: number;
}

const ROOT = { username: 'root', password: 'secret' };

/** Reads the keys with etcdctl, except etcd-syncer's own. */
async function rowsOf(cluster: EtcdCluster): Promise<Row[]> {
  const { kvs } = JSON.parse(await cluster.etcdctl(['get', '', '--prefix', '-w', 'json']));
  return (kvs as Row[])
    .map(row => ({ ...row, key: atob(row.key) }))
    .filter(({ key }) => !key.startsWith('__etcd_syncer__/'));
}

async function contentsOf(cluster: EtcdCluster): Promise<string[]> {
  const keys = (await rowsOf(cluster)).map(({ key, value, lease }) => `${key}=${value} ${lease}`);
  const auth = ['user list', 'role list', 'user get app', 'role get app'];
  return [...keys, ...(await Promise.all(auth.map(args => cluster.etcdctl(args.split(' ')))))];
}

async function membersAndTerms(cluster: EtcdCluster): Promise<unknown[]> {
  const statuses: { Status: { raftTerm: number } }[] = JSON.parse(
    await cluster.etcdctl(['endpoint', 'status', '-w', 'json']),
  );
  const members = await cluster.etcdctl(['member', 'list']);
  return [members, ...statuses.map(({ Status }) => Status.raftTerm)];
}

const MODES = [
  { mode: 'mirror', describeData: contentsOf },
  {
    mode: 'replica',
    describeData: async (cluster: EtcdCluster) => [
      ...(await hashesOf(cluster)),
      ...(await contentsOf(cluster)),
    ],
  },
];

nightlyTest('drill').for(MODES)(
  'in $mode mode, repeated rehearsals under load, with TLS, auth and --ha, leave equal clusters and an undisturbed source',
  { timeout: 1_200_000 },
  async ({ mode, describeData }) => {
    using certs = new CertificateFolder();
    const authority = await Authority.create('the authority');
    const ca = certs.write('ca.crt', authority.pem);
    const { cert, key } = await certs.issue(authority, 'all', { name: 'all' });
    const serverFlags = (port: string): string[] =>
      ['client-cert-auth', `trusted-ca-file=${ca}`, `cert-file=${cert}`, `key-file=${key}`].map(
        flag => `--${port}${flag}`,
      );
    const clientFlags = (side: string): string[] =>
      [`cacert=${ca}`, `cert=${cert}`, `key=${key}`, 'user=root:secret'].map(
        flag => `--${side}${flag}`,
      );
    const flags = [
      ...clientFlags('source-'),
      ...clientFlags('dest-'),
      ...serverFlags('peer-').slice(1),
    ];
    await using pair = await startPair([`--mode=${mode}`, '--ha', ...flags], 2, {
      size: 3,
      tls: { client: serverFlags(''), peer: serverFlags('peer-') },
      ctlFlags: clientFlags('').slice(0, -1),
      // A busy machine must not cause an election by itself.
      flags: ['--election-timeout=5000', '--bcrypt-cost=4'],
    });
    const { source, standby, instances, command } = pair;
    let [first, second] = instances as [Syncer, Syncer];
    for (const cluster of [source, standby]) {
      await run(cluster, 'user add root:secret', 'user grant-role root root', 'auth enable');
      cluster.ctlFlags = clientFlags('');
    }
    await run(source, 'user add app:pw', 'role add app', 'user grant-role app app');
    // Two empty clusters do not show replica mode which is the primary.
    await run(source, 'put first 1');
    first.start();
    await first.caughtUp(180_000);
    second.start();
    // An enrolment restarts the session, and on a busy machine the new instance may then take over.
    await until(
      async () => {
        if ((await second.status()).ha?.role === 'writer') [first, second] = [second, first];
        const [active, passive] = [await first.status(), await second.status()];
        return active.phase === 'replicating' && passive.ha?.passive?.warm === true;
      },
      'an active and a passive instance',
      180_000,
    );
    const before = await membersAndTerms(source);
    const credentials = {
      rootCertificate: readFileSync(ca),
      certChain: readFileSync(cert),
      privateKey: readFileSync(key),
    };
    const options = { auth: ROOT, credentials, workers: 1, pauseMs: PAUSE_MS, deadlineMs: 20_000 };
    // Each round changes a role at the source, which fails the requests that are in flight.
    const expectedErrors = /revision of auth store is old/;
    await using load = new Load({
      ...options,
      endpoints: source.endpoints,
      seed: 1,
      expectedErrors,
    });

    for (const round of [1, 2]) {
      // On a busy machine, the standby may lag too much at first. A refusal changes nothing.
      await until(() => command(REHEARSE).then(() => true), 'the rehearsal to begin', 180_000);
      await first.until(isRehearsing);
      await using trial = new Load({ ...options, endpoints: standby.endpoints, seed: 1 + round });
      await run(standby, `user add tester${round}:pw`, 'role grant-permission app read trial');
      await run(source, `role grant-permission app read round${round}`);
      const done = load.done;
      await until(() => trial.done > 100 && load.done > done + 100, 'writes at both clusters');
      await trial.stop();
      const output = await command(UNDO, 0, round === 2 ? second : first);
      expect(output).toContain('has caught up');
      // In mirror mode, a passive instance can run the undo itself.
      expect(output.includes('forwards the command')).toBe(round === 2 && mode === 'replica');
    }

    await load.stop();
    expect(load.failed, load.lastFailure).toBe(0);
    expect(load.doneByKind.get('registration with lease')).toBeGreaterThan(0);
    await until(async () => {
      expect(await describeData(standby)).toEqual(await describeData(source));
      return true;
    }, 'equal clusters');
    expect(await membersAndTerms(source)).toEqual(before);
  },
);

nightlyTest('large-size')(
  'of 100,000 keys, an undo rewrites only the 100 that were changed, and the backlog',
  async () => {
    await using mirror = await startPair();
    const { source, standby, syncer, command } = mirror;
    await fill({ endpoints: source.endpoints, from: 0, to: 100_000 }, String);
    syncer.start();
    await syncer.caughtUp(180_000);
    await command(REHEARSE);
    await syncer.until(isRehearsing);
    const changed = Array.from({ length: 100 }, (_, i) => bulkKey(1_000 * i));
    await forEachKey({ endpoints: standby.endpoints, from: 0, to: 100 }, (client, i) => {
      const key = bulkKey(1_000 * i);
      return i % 4 === 0 ? client.delete().key(key).exec() : client.put(key).value('test').exec();
    });
    // One entry each, so that the backlog takes several batches.
    const backlog = Array.from({ length: 900 }, (_, i) => bulkKey(1 + i));
    await forEachKey({ endpoints: source.endpoints, from: 1, to: 901 }, (client, i) =>
      client.put(bulkKey(i)).value('late').exec(),
    );
    await untilReceived(syncer, source);
    const before = await revisionOf(standby);

    expect(await command(UNDO)).toContain('has caught up');
    const rows = await rowsOf(standby);
    const rewritten = rows.filter(row => row.mod_revision > before).map(({ key }) => key);
    expect(rewritten).toEqual([...changed, ...backlog].sort());
    const textOf = (all: readonly Row[]): string => all.map(({ key, value }) => key + value).join();
    expect(textOf(rows) === textOf(await rowsOf(source))).toBe(true);
  },
  600_000,
);
