// The two sites that the guides describe, and the steps that several guides share.
import { expect, onTestFinished } from 'vitest';
import { Authority } from '../kit/certs.ts';
import type { BlockOptions } from '../kit/guide.ts';
import type { Shell } from '../kit/shell.ts';
import type { Site } from '../kit/sites/site.ts';
import { Sites } from '../kit/sites/sites.ts';
import { logIn } from './login.ts';

export const CAN_FAIL_OVER = /^Can fail over +Yes/m;
/** The verdict when nothing needs attention. */
export const GOOD = /^✓ The standby is keeping up/m;

const ROOT_LOGIN = 'root:secret';
const MEMBER_TLS = ['', 'peer-']
  .map(
    port =>
      `--${port}client-cert-auth --${port}trusted-ca-file=member/ca.crt --${port}cert-file=member/tls.crt --${port}key-file=member/tls.key`,
  )
  .join(' ');

export interface Cluster {
  /** A shell on the first member's host. */
  readonly shell: Shell;
  /** Runs etcdctl on that host. */
  etcdctl(args: string): Promise<string>;
  start(): Promise<void>;
  kill(): Promise<void>;
  /** Replaces a member by one on a new host. `admin` runs etcdctl, after the variables in `login`. */
  replace(index: number, admin: Shell, login: string): Promise<void>;
}

export interface Example {
  readonly sites: Sites;
  readonly primary: Cluster;
  readonly standby: Cluster;
  /** Starts another cluster, without auth, at the site and with the CA of the primary or the standby. */
  addCluster(like: 'primary' | 'standby'): Promise<Cluster>;
  /** Gives a shell's etcdctl an administrator's credentials. */
  authorize(shell: Shell): Promise<void>;
  /** Puts each cluster's CA into the folders `primary` and `standby`. */
  copyAuthorities(shell: Shell): Promise<void>;
}

/**
 * Starts a primary with auth, a setting and a registration, and an empty standby. Each has a CA of its
 * own, and trusts both.
 */
export async function startExample(members = 3): Promise<Example> {
  const sites = await Sites.create();
  onTestFinished(() => sites[Symbol.asyncDispose]());
  const authorities = {
    primary: await Authority.create('etcd-ca-a', undefined, 3_650),
    standby: await Authority.create('etcd-ca-b', undefined, 3_650),
  };
  const trusted = `${authorities.primary.pem}\n${authorities.standby.pem}`;
  const issue = async (shell: Shell, folder: string, by: Authority, hosts: string[]) => {
    const { cert, key } = await by.issue({ name: folder, hosts, days: 365 });
    await writeFiles(shell, folder, { 'ca.crt': trusted, 'tls.crt': cert, 'tls.key': key });
  };
  const authorize = async (shell: Shell): Promise<void> => {
    await issue(shell, 'admin', authorities.primary, []);
    await shell.run(`export ETCDCTL_USER=${ROOT_LOGIN} ETCDCTL_CACERT=$PWD/admin/ca.crt \
      ETCDCTL_CERT=$PWD/admin/tls.crt ETCDCTL_KEY=$PWD/admin/tls.key`);
  };
  const clusterAt = (site: Site, authority: Authority): Promise<Cluster> =>
    createCluster(site, members, async (shell, address) => {
      await issue(shell, 'member', authority, [address, '127.0.0.1']);
      await authorize(shell);
    });
  const primary = await clusterAt(sites.a, authorities.primary);
  const standby = await clusterAt(sites.b, authorities.standby);
  await Promise.all([primary.start(), standby.start()]);
  for (const command of [`user add ${ROOT_LOGIN}`, 'user grant-role root root', 'auth enable'])
    await primary.shell.run(
      `env -u ETCDCTL_USER etcdctl --endpoints=https://127.0.0.1:2379 ${command}`,
    );
  await primary.etcdctl('put /config/color blue');
  await putWithLease(primary, '/services/web/10.1.0.5:80 up');
  const copyAuthorities = async (shell: Shell): Promise<void> => {
    for (const [folder, { keyPem }] of Object.entries(authorities))
      await writeFiles(shell, folder, { 'ca.crt': trusted, 'ca.key': keyPem });
  };
  const addCluster: Example['addCluster'] = async like => {
    const cluster = await clusterAt(like === 'primary' ? sites.a : sites.b, authorities[like]);
    await cluster.shell.run('unset ETCDCTL_USER');
    await cluster.start();
    return cluster;
  };
  return { sites, primary, standby, addCluster, authorize, copyAuthorities };
}

async function createCluster(
  site: Site,
  size: number,
  prepare: (shell: Shell, address: string) => Promise<void>,
): Promise<Cluster> {
  const etcdctl = 'etcdctl --endpoints=https://127.0.0.1:2379';
  const addMember = async () => {
    const host = await site.addHost();
    const shell = await logIn(host.launcher);
    await prepare(shell, host.address());
    return { name: host.name, address: host.address(), shell };
  };
  const members: Awaited<ReturnType<typeof addMember>>[] = [];
  while (members.length < size) members.push(await addMember());
  const peers = members.map(({ name, address }) => `${name}=https://${address}:2380`).join();
  const start = ({ name, address, shell }: (typeof members)[number], flags: string) =>
    shell.run(`etcd --name=${name} --data-dir=/var/lib/etcd ${MEMBER_TLS} \
      ${flags} --auto-compaction-retention=1h --bcrypt-cost=4 \
      --listen-client-urls=https://0.0.0.0:2379 --listen-peer-urls=https://0.0.0.0:2380 \
      --advertise-client-urls=https://${address}:2379 \
      --initial-advertise-peer-urls=https://${address}:2380 >>etcd.log 2>&1 &`);
  const kill = (shell: Shell) => shell.run('kill -KILL $!; wait');
  return {
    get shell() {
      return members[0]!.shell;
    },
    etcdctl: args => members[0]!.shell.run(`${etcdctl} ${args}`),
    async start() {
      for (const member of members) await start(member, `--initial-cluster=${peers}`);
      for (const { shell } of members)
        await untilPrints(shell, `${etcdctl} endpoint health`, /is healthy/);
    },
    async kill() {
      for (const { shell } of members) await kill(shell);
    },
    async replace(index, admin, login) {
      const [old, other] = [members[index]!, members[(index + 1) % size]!];
      const at = (address: string) => `${login} etcdctl --endpoints=https://${address}:2379`;
      const ctl = at(other.address);
      const id = copyFrom(
        await admin.run(`${ctl} member list`),
        RegExp(`\\w+(?=, started, ${old.name},)`),
      );
      await untilPrints(admin, `${ctl} member remove ${id}`, /removed/);
      await kill(old.shell);
      const added = await addMember();
      const add = `${ctl} member add ${added.name} --peer-urls=https://${added.address}:2380 | tee added`;
      await untilPrints(admin, add, /added to/);
      const list = copyFrom(await admin.run('cat added'), /(?<=ETCD_INITIAL_CLUSTER=")[^"]+/);
      await start(added, `--initial-cluster=${list} --initial-cluster-state=existing`);
      members[index] = added;
      await untilPrints(admin, `${at(added.address)} endpoint health`, /is healthy/);
    },
  };
}

export async function writeFiles(
  shell: Shell,
  folder: string,
  files: Readonly<Record<string, string>>,
): Promise<void> {
  for (const [name, text] of Object.entries(files))
    await shell.run(`mkdir -p ${folder} && cat >${folder}/${name} <<'EOF'\n${text}\nEOF`);
}

export async function putWithLease(cluster: Cluster, keyAndValue: string): Promise<void> {
  const [, lease] = (await cluster.etcdctl('lease grant 600')).split(' ');
  await cluster.etcdctl(`put ${keyAndValue} --lease=${lease}`);
}

/** Sets up the service on a new host, for a guide that begins after the installation. */
export async function replicate(example: Example, syncer: Shell, mode: string): Promise<void> {
  await example.copyAuthorities(syncer);
  await syncer.run(`etcd-syncer init --out=/etc/etcd-syncer/config.yaml --mode=${mode} \
    --source-endpoints=https://10.0.0.1:2379 --source-pki=primary --source-user=${ROOT_LOGIN} \
    --dest-endpoints=https://10.1.0.1:2379 --dest-pki=standby --issue-certificates`);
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
