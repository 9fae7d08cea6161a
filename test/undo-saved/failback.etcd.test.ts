// @module-tag ci
// @module-tag data-safety

import { readFileSync } from 'node:fs';
import { join } from 'node:path';
import { expect } from 'vitest';
import { fail, succeed } from '../history/commands.ts';
import { binariesFor } from '../kit/binaries.ts';
import { Authority, CertificateFolder } from '../kit/certs.ts';
import type { EtcdCluster } from '../kit/cluster.ts';
import { nightlyTest } from '../kit/nightly.ts';
import { ReplicaPair } from '../kit/replica-pair.ts';
import type { Syncer } from '../kit/syncer.ts';
import { type Ctl, ctlOf, dataOf, headerOf, undo, write } from './clusters.ts';

/* A is the first primary, and B is promoted. */

const programs = await binariesFor('3.6');
const LOGIN = 'root:a-secret';

const BINARY = 'bin\0\xff';
const PUT_BACK = {
  [BINARY]: 'lost',
  created: 'lost',
  updated: 'lost',
  both: 'new',
  counter: '2',
  returned: 'old',
};

interface Scene {
  readonly a: EtcdCluster;
  readonly b: Ctl;
  /** Of the keys at B. At A, it is /app/. */
  readonly prefix: string;
  readonly syncer: Syncer;
  readonly config: string;
}

/** Gives a cluster its own CA. */
async function tlsOf(name: string, certs: CertificateFolder) {
  const authority = await Authority.create(`the CA of ${name}`);
  const cacert = certs.write(`${name}-ca.crt`, authority.pem);
  const { cert, key } = await certs.issue(authority, name, { name });
  const flags = (prefix: string) =>
    Object.entries({ cacert, cert, key }).map(([flag, file]) => `--${prefix}${flag}=${file}`);
  const client = [`--trusted-ca-file=${cacert}`, `--cert-file=${cert}`, `--key-file=${key}`];
  return { tls: { client }, ctlFlags: flags(''), flags };
}

async function enableAuth(cluster: EtcdCluster): Promise<void> {
  await cluster.etcdctl(['user', 'add', LOGIN]);
  await cluster.etcdctl(['user', 'grant-role', 'root', 'root']);
  await cluster.etcdctl(['auth', 'enable']);
  cluster.ctlFlags = [...cluster.ctlFlags, `--user=${LOGIN}`];
}

function configOf(syncer: Syncer, certs: CertificateFolder, flags: readonly string[]): string {
  const own = [`--data-dir=${syncer.dataDir}`, `--http-listen=${syncer.httpAddress}`];
  const options = [...own, ...syncer.peerFlags, ...flags].map(flag => {
    const [name, value = true] = flag.slice(2).split('=');
    return [name, value];
  });
  return `--config=${certs.write('config.yaml', JSON.stringify(Object.fromEntries(options)))}`;
}

/** Loses writes in a failover, lets B's clients write, and returns the failback's report. */
async function failOverAndBack(scene: Scene, ...promoteFlags: string[]): Promise<string> {
  const { a, b, prefix, syncer, config } = scene;
  const at = (ctl: Ctl, under: string, ...changes: string[]) =>
    write(ctl, ...changes.map(change => under + change));
  const known = ['updated', 'deleted', 'both', 'counter', 'removed', 'returned'];
  await at(ctlOf(a), '/app/', ...known.map(key => `${key}=old`));
  syncer.start([config, '--after-promote']);
  await syncer.caughtUp();
  await a.members[0]?.stop('SIGKILL');
  await succeed('promote', '--accept-loss', config, ...promoteFlags);
  a.members[0]?.start();
  await a.ready();
  const lost = ['updated', 'created', 'both', 'removed', 'returned', 'brief', 'bin\\x00\\xff'];
  const changes = ['updated=first', ...lost.map(key => `${key}=lost`), 'deleted', 'counter=2'];
  await at(ctlOf(a), '/app/', ...changes);
  const [, lease] = (await a.etcdctl(['lease', 'grant', '600'])).split(' ');
  await a.etcdctl(['put', '/app/leased', 'lost', `--lease=${lease}`]);
  await at(b, prefix, 'both=new', 'counter=2', 'removed', 'brief=new', 'brief');
  await at(b, prefix, 'returned=new', 'returned=old');
  return await succeed('failback', '--yes', config);
}

/** Returns the printed command's arguments, once it has put the lost writes back. */
async function putBack({ b, prefix }: Scene, report: string): Promise<string[]> {
  const both = ['both', 'brief', 'counter', 'removed', 'returned'].map(key => prefix + key);
  expect([...report.matchAll(/^ {2}"(.*)"$/gm)].map(([, key]) => key)).toEqual(both);
  const args = /`etcd-syncer undo (--saved.*?)`/.exec(report)?.[1]?.split(' ') ?? [];
  const { written_by_both } = summaryOf(args);
  expect(written_by_both).toMatchObject({ count: 5, keys: both.map(key => ({ key })) });

  const plan = await succeed('undo', ...args);
  expect(await dataOf(b, prefix)).toMatchObject({ updated: 'old' });
  const apply = /^ {2}etcd-syncer (undo .*)$/m.exec(plan)?.[1]?.split(' ') ?? [];
  expect(await fail(...apply)).toContain('HISTORY_NOT_RESTORED');
  expect(await dataOf(b, prefix)).toEqual(PUT_BACK);

  const { revision } = await headerOf(b);
  expect((await undo(3, ...args, '--apply')).counts).toMatchObject({
    undone: 5,
    changed: 4,
    leased: 1,
  });
  expect((await headerOf(b)).revision).toBe(revision);
  return args;
}

function folderOf(args: readonly string[]): string {
  return args[0]?.replace('--saved=', '') ?? '';
}

function summaryOf(args: readonly string[]) {
  return JSON.parse(readFileSync(join(folderOf(args), 'summary.json'), 'utf8'));
}

async function withReplica(work: (scene: Scene) => Promise<void>) {
  using certs = new CertificateFolder();
  const [ofA, ofB] = [await tlsOf('a', certs), await tlsOf('b', certs)];
  await using pair = await ReplicaPair.start({
    programs,
    tls: ofA.tls,
    ctlFlags: ofA.ctlFlags,
    standbyTls: ofB.tls,
  });
  const { source: a, syncer, members } = pair;
  await enableAuth(a);
  const endpoints = members.map(({ clientUrl }) => clientUrl);
  const config = configOf(syncer, certs, [
    ...pair.pairArgs,
    ...[`--source-user=${LOGIN}`, ...ofA.flags('source-')],
    ...[`--dest-endpoints=${endpoints}`, ...ofB.flags('dest-')],
  ]);
  const b: Ctl = (args, input) => a.etcdctl([...ofB.ctlFlags, ...args], input, endpoints);
  await work({ a, b, prefix: '/app/', syncer, config });
}

nightlyTest('variant').concurrent(
  "a replica's lost writes are back by the printed command, although the failback rewrites their keys",
  () =>
    withReplica(async scene => {
      const args = await putBack(scene, await failOverAndBack(scene, '--skip-compaction'));
      await write(scene.b, '/app/created');
      await scene.syncer.kill();
      expect((await undo(3, ...args, '--apply')).actions).toMatchObject({ created: 'changed' });
    }),
);
