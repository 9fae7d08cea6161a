import { execFile } from 'node:child_process';
import { rmSync } from 'node:fs';
import { dirname, join } from 'node:path';
import { setTimeout as sleep } from 'node:timers/promises';
import { promisify } from 'node:util';
import { Client, credentials, Metadata, type ServiceError, status } from '@grpc/grpc-js';
import type { EtcdBinaries } from '../../../kit/binaries-types.ts';
import { cleanEnvironment, EtcdCluster, type EtcdMember } from '../../../kit/cluster.ts';
import { Dice } from '../../../oracle/dice.ts';
import { PASSWORDS } from '../../../oracle/generate-auth.ts';
import { Host } from '../../machine/host.ts';
import { Network } from '../../machine/network.ts';
import { ModelCluster } from '../cluster.ts';
import type { ModelMember } from '../member.ts';
import { type CallListener, ClientCall } from '../rpc/call.ts';

/** A cluster of one member, which is either real or modelled. Methods wait until it serves again. */
export interface Subject {
  open(path: string, listener: CallListener, token: string | undefined): Call;
  sleep(delayMs: number): Promise<void>;
  /** Takes a backup, and returns the function that restores it. */
  backup(): Promise<(bumpRevision?: number) => Promise<void>>;
  forceNewCluster(): Promise<void>;
}

export interface Call {
  write(message: Uint8Array): void;
  /** Sends the last message. */
  send(message: Uint8Array): void;
  cancel(code: number, reason: string): void;
}

export async function onModel<T>(script: (subject: Subject) => Promise<T>): Promise<T> {
  const network = new Network(new Dice(1));
  // The learners that a script adds have this address too, and never start.
  const host = new Host(network, 'client', '127.0.0.1');
  const environment = { network, observer: {}, note: () => undefined };
  const cluster = new ModelCluster(environment, { name: 'a', id: 0xa000n });
  cluster.found(1);
  const member = cluster.members[0] as ModelMember;
  const wait = (delayMs: number): Promise<void> => new Promise(done => host.after(delayMs, done));
  const ready = async (): Promise<void> => {
    while (!member.requests.hasPublished) await wait(10);
  };
  const subject: Subject = {
    open: (path, listener, token) =>
      new ClientCall(`${member.clientUrl}${path}`, token === undefined ? {} : { token }, listener),
    sleep: wait,
    async backup() {
      const backup = cluster.backup();
      return bumpRevision => {
        cluster.restore(backup, { bumpRevision });
        return ready();
      };
    },
    forceNewCluster() {
      cluster.forceNewCluster(member);
      return ready();
    },
  };
  const result = ready().then(() => script(subject));
  const stop = (): void => network.scheduler.stop();
  result.then(stop, stop);
  await network.scheduler.run();
  return await result;
}

export async function onEtcd<T>(
  programs: EtcdBinaries,
  script: (subject: Subject) => Promise<T>,
): Promise<T> {
  // etcdctl ignores the login while auth is disabled.
  const ctlFlags = [`--user=root:${PASSWORDS[0]}`];
  await using cluster = await EtcdCluster.start({ programs, ctlFlags });
  const member = cluster.members[0] as EtcdMember;
  const connect = (): Client =>
    new Client(new URL(member.clientUrl).host, credentials.createInsecure());
  let client = connect();
  const restart = async (flags: readonly string[], prepare?: () => Promise<void>) => {
    client.close();
    await member.stop();
    await prepare?.();
    member.start(flags);
    await cluster.ready();
    client = connect();
  };
  try {
    return await script({
      open: (path, listener, token) => openCall(client, path, listener, token),
      sleep,
      async backup() {
        const file = join(dirname(member.dataDir), 'backup.db');
        await cluster.etcdctl(['snapshot', 'save', file]);
        return bumpRevision => restart([], () => restore(programs, member, file, bumpRevision));
      },
      forceNewCluster: () => restart(['--force-new-cluster']),
    });
  } finally {
    client.close();
  }
}

function openCall(
  client: Client,
  path: string,
  listener: CallListener,
  token: string | undefined,
): Call {
  const unchanged = (message: Buffer): Buffer => message;
  const metadata = new Metadata();
  if (token !== undefined) metadata.set('token', token);
  const stream = client.makeBidiStreamRequest(path, unchanged, unchanged, metadata);
  stream.on('data', listener.onMessage);
  stream.on('error', (error: ServiceError) => listener.onEnd(error));
  stream.on('status', ({ code }) => code === status.OK && listener.onEnd(null));
  return {
    write: message => stream.write(Buffer.from(message)),
    send: message => stream.end(Buffer.from(message)),
    cancel: () => stream.cancel(),
  };
}

async function restore(
  { etcdutl, etcdctl }: EtcdBinaries,
  { name, dataDir, peerUrl }: EtcdMember,
  file: string,
  bumpRevision: number | undefined,
): Promise<void> {
  rmSync(dataDir, { recursive: true });
  const flags = [
    `--name=${name}`,
    `--data-dir=${dataDir}`,
    `--initial-cluster=${name}=${peerUrl}`,
    `--initial-cluster-token=${dirname(dataDir)}`,
    `--initial-advertise-peer-urls=${peerUrl}`,
    ...(bumpRevision ? [`--bump-revision=${bumpRevision}`, '--mark-compacted'] : []),
  ];
  const args = ['snapshot', 'restore', file, ...flags];
  await promisify(execFile)(etcdutl ?? etcdctl, args, { env: cleanEnvironment() });
}
