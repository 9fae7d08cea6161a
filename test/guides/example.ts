// The two sites that the guides describe, and the steps that several guides share.
import { expect, onTestFinished } from 'vitest';
import type { BlockOptions } from '../kit/guide.ts';
import type { Shell } from '../kit/shell.ts';
import type { Site } from '../kit/sites/site.ts';
import { Sites } from '../kit/sites/sites.ts';
import { logIn } from './login.ts';

export const CAN_FAIL_OVER = /^Can fail over +Yes/m;

export interface Cluster {
  /** A shell on the first member's host. */
  readonly shell: Shell;
  /** Runs etcdctl on that host. */
  etcdctl(args: string): Promise<string>;
  start(): Promise<void>;
  kill(): Promise<void>;
}

export interface Example {
  readonly sites: Sites;
  readonly primary: Cluster;
  readonly standby: Cluster;
  /** A shell on etcd-syncer's host. */
  readonly syncer: Shell;
}

/** Starts a primary with a setting and a registration, and an empty standby. */
export async function startExample(members = 3): Promise<Example> {
  const sites = await Sites.create();
  onTestFinished(() => sites[Symbol.asyncDispose]());
  const primary = await createCluster(sites.a, members);
  const standby = await createCluster(sites.b, members);
  await Promise.all([primary.start(), standby.start()]);
  await primary.etcdctl('put /config/color blue');
  await putWithLease(primary, '/services/web/1 10.1.0.5:80');
  return { sites, primary, standby, syncer: await logIn((await sites.b.addHost()).launcher) };
}

async function createCluster(site: Site, size: number): Promise<Cluster> {
  const hosts = await site.addHosts(size);
  const peers = hosts.map(host => `${host.name}=http://${host.address()}:2380`).join();
  const shells = await Promise.all(hosts.map(host => logIn(host.launcher)));
  const shell = shells[0] as Shell;
  return {
    shell,
    etcdctl: args => shell.run(`etcdctl ${args}`),
    async start() {
      for (const [i, host] of hosts.entries())
        await shells[i]?.run(`etcd --name=${host.name} --data-dir=/var/lib/etcd \
          --initial-cluster=${peers} --auto-compaction-retention=1h \
          --listen-client-urls=http://0.0.0.0:2379 --listen-peer-urls=http://0.0.0.0:2380 \
          --advertise-client-urls=http://${host.address()}:2379 \
          --initial-advertise-peer-urls=http://${host.address()}:2380 >>etcd.log 2>&1 &`);
      for (const each of shells) await untilPrints(each, 'etcdctl endpoint health', /is healthy/);
    },
    async kill() {
      for (const each of shells) await each.run('kill -KILL $! && wait');
    },
  };
}

export async function putWithLease(cluster: Cluster, keyAndValue: string): Promise<void> {
  await cluster.etcdctl(`put ${keyAndValue} --lease=$(etcdctl lease grant 600 | cut -d' ' -f2)`);
}

/** Sets up the service, for a guide that begins after the installation. */
export async function replicate(syncer: Shell, mode: 'mirror' | 'replica'): Promise<void> {
  await syncer.run(`etcd-syncer init --out=/etc/etcd-syncer/config.yaml --mode=${mode} \
    --source-endpoints=http://10.0.0.1:2379 --dest-endpoints=http://10.1.0.1:2379`);
  await syncer.run('systemctl enable --now etcd-syncer');
  await untilStatus(syncer, CAN_FAIL_OVER);
}

/** Repeats a command, as a reader would. */
export async function untilPrints(shell: Shell, command: string, text: RegExp): Promise<void> {
  const output = async (): Promise<string> => (await shell.execute(command)).output;
  await expect.poll(output, { interval: 2_000, timeout: 120_000 }).toMatch(text);
}

export function untilStatus(syncer: Shell, text: RegExp): Promise<void> {
  return untilPrints(syncer, 'etcd-syncer status', text);
}

/** Gives these flags this run's values, wherever a block's commands have them. */
export function withFlags(values: Readonly<Record<string, string | number>>): BlockOptions {
  return {
    edit: command =>
      command.replaceAll(/(?<=--([\w-]+)=)\S+/g, (old, name) => String(values[name] ?? old)),
  };
}

/** Returns the part of a command's output that a reader would copy into the next command. */
export function copyFrom(output: string, part: RegExp): string {
  const [found] = part.exec(output) ?? [];
  if (found === undefined) throw new Error(`${part} is missing from:\n${output}`);
  return found;
}
