import { setTimeout as sleep } from 'node:timers/promises';
import type { EtcdCluster, EtcdMember } from '../../kit/cluster.ts';
import type { Host } from '../../kit/sites/host.ts';
import { until } from '../../kit/until.ts';
import { CLIENT_PORT, type Deployment, GATEWAY_USER, type Security } from './deployment.ts';
import { STRACE, startOn } from './programs.ts';

/** Long enough to tell a client that recovers by itself from one that waits for the fault's end. */
const FAULT_MS = 20_000;
const BRIEF_MS = 8_000;
const CERTIFICATE_MS = 20_000;
const DAY_MS = 86_400_000;

export const RELEASED_PROGRAM = process.env.RELEASED_PROGRAM ?? '';

export interface DrillEvent {
  readonly name: string;
  /** Runs before the clients start. */
  prepare?(deployment: Deployment): Promise<void>;
  /** Runs while the clients are observed. They must recover afterwards, without `repair`. */
  run(deployment: Deployment): Promise<void>;
  /** Ends a fault that outlasts the observation. */
  repair?(deployment: Deployment): Promise<void>;
}

const rollingRestart: DrillEvent = {
  name: 'rolling restart',
  run: ({ pair }) => restartInTurn(pair.source),
};

const frozenMember = memberFault('frozen member', async member => {
  member.signal('SIGSTOP');
  await sleep(FAULT_MS);
  member.signal('SIGCONT');
});

const partitionedMember = memberFault('partitioned member', async (_, host) => {
  await host.dropOnly(['tcp dport 2380', 'tcp sport 2380']);
  await sleep(FAULT_MS);
  await host.reconnect();
});

const poweredOffMember = memberFault('powered-off member', async (member, host) => {
  await host.disconnect();
  await member.stop('SIGKILL');
  await sleep(FAULT_MS);
  await host.reconnect();
  member.start();
});

/** The member runs for a tenth of the time, and answers just within the proxies' checks. */
const slowMember = memberFault('slow member', async member => {
  for (const endMs = performance.now() + FAULT_MS; performance.now() < endMs;) {
    member.signal('SIGSTOP');
    await sleep(1_800);
    member.signal('SIGCONT');
    await sleep(200);
  }
});

/** etcd blocks its reads and writes until it has renamed the new file, so that call is delayed. */
const longDefragmentation = memberFault('long defragmentation', async (member, host, source) => {
  await using tracer = startOn(host, [
    STRACE ?? 'strace',
    ...['--follow-forks', `--attach=${member.pid}`, '--trace=/^rename'],
    `--trace-path=${member.dataDir}/member/snap/db`,
    `--inject=/^rename:delay_enter=${FAULT_MS}ms`,
  ]);
  await until(() => tracer.logTail.includes('attached'), 'strace to attach');
  const startedMs = performance.now();
  await source.etcdctl(['defrag', '--command-timeout=2m'], undefined, [member.clientUrl]);
  if (performance.now() - startedMs < FAULT_MS)
    throw new Error(`the defragmentation was not delayed:\n${tracer.logTail}`);
  await tracer.stop('SIGTERM');
});

/** The JSON clients behind a proxy time out, and retry at the second host's. */
const hostCutOff: DrillEvent = {
  name: 'host cut off',
  async run({ pair, local }) {
    const address = local.host.address();
    await dropAtMembers(pair.sourceHosts, [`ip saddr ${address}`, `ip daddr ${address}`]);
    await sleep(BRIEF_MS);
    await dropAtMembers(pair.sourceHosts, []);
    // A request that was held needs time to arrive, and the next write to reveal it.
    await sleep(BRIEF_MS);
  },
};

const forgetfulFirewall: DrillEvent = {
  name: 'firewall forgets connections',
  async run({ pair, local }) {
    const address = local.host.address();
    const sockets = await connections(local.host, `dport = :${CLIENT_PORT}`);
    const ports = `{ ${[...new Set(sockets.map(socket => /:(\d+)/.exec(socket)?.[1]))]} }`;
    await dropAtMembers(pair.sourceHosts, [
      `ip saddr ${address} tcp sport ${ports}`,
      `ip daddr ${address} tcp dport ${ports}`,
    ]);
    await sleep(FAULT_MS);
    await dropAtMembers(pair.sourceHosts, []);
  },
};

const restartWithoutOtherSite: DrillEvent = {
  name: 'proxy restart without the other site',
  prepare: ({ pair }) => pair.sites.b.disconnect(),
  async run(deployment) {
    await sleep(BRIEF_MS);
    await restartProxies(deployment);
  },
  repair: ({ pair }) => pair.sites.b.reconnect(),
};

export const upgrade: DrillEvent = {
  name: 'proxy upgrade',
  async prepare({ local: { gateway } }) {
    await gateway.program.kill();
    gateway.eraseDisk();
    await gateway.restart({ main: RELEASED_PROGRAM });
    await gateway.untilServing('source');
  },
  run: restartProxies,
};

const nameAtStandby: DrillEvent = {
  name: 'name points at the standby',
  async run(deployment) {
    pointFirstName(deployment, deployment.pair.destinationHosts);
    await sleep(FAULT_MS);
  },
  repair: async deployment => pointFirstName(deployment, deployment.pair.sourceHosts),
};

const authEnabled: DrillEvent = {
  name: 'auth enabled',
  async run(deployment) {
    await enableAuth(deployment);
    await sleep(BRIEF_MS);
  },
};

const changedPassword: DrillEvent = {
  name: 'changed password, then an election',
  prepare: enableAuth,
  async run(deployment) {
    const { source } = deployment.pair;
    await source.etcdctl(['user', 'passwd', GATEWAY_USER, '--interactive=false'], 'changed\n');
    await deployment.untilVerdict('bad');
    await stepDown(source, await source.leader());
    await sleep(FAULT_MS);
  },
  repair: async deployment => void deployment.writeGatewayPassword('changed'),
};

const expiredCertificate: DrillEvent = {
  name: 'expired certificate, then a rolling restart',
  async prepare(deployment) {
    const expiry = sleep(CERTIFICATE_MS);
    await deployment.issueGatewayCertificate(CERTIFICATE_MS / DAY_MS);
    await expiry;
  },
  async run(deployment) {
    await restartInTurn(deployment.pair.source);
    await deployment.untilVerdict('bad');
    await sleep(BRIEF_MS);
  },
  repair: async deployment => void (await deployment.issueGatewayCertificate(60)),
};

/** In this order. The direct clients' writes at the standby, and auth, stay for the later events. */
export const EVENTS: Readonly<Record<Security, readonly DrillEvent[]>> = {
  plain: [
    rollingRestart,
    frozenMember,
    partitionedMember,
    poweredOffMember,
    slowMember,
    longDefragmentation,
    hostCutOff,
    forgetfulFirewall,
    restartWithoutOtherSite,
    upgrade,
    nameAtStandby,
  ],
  secure: [authEnabled, changedPassword, expiredCertificate],
};

/** Strikes the member with the most connections, since earlier events drive clients away from others. */
function memberFault(
  name: string,
  strike: (member: EtcdMember, host: Host, cluster: EtcdCluster) => Promise<void>,
): DrillEvent {
  let victim = 0;
  return {
    name,
    async prepare({ pair: { source, sourceHosts } }) {
      const filter = `sport = :${CLIENT_PORT}`;
      const lists = await Promise.all(sourceHosts.map(host => connections(host, filter)));
      const counts = lists.map(({ length }) => length);
      victim = counts.indexOf(Math.max(...counts));
      // An election would stall all three ways alike, and hide their differences.
      const leader = await source.leader();
      if (leader === source.members[victim]) await stepDown(source, leader);
    },
    async run({ pair: { source, sourceHosts } }) {
      const member = source.members[victim] as EtcdMember;
      await strike(member, sourceHosts[victim] as Host, source);
      await untilServing(source, member);
    },
  };
}

/** One line for each connection, in which the host's own address comes first. */
async function connections(host: Host, filter: string): Promise<string[]> {
  const listed = await host.run(['ss', '--no-header', '-tn', 'state', 'established', filter]);
  return listed.split('\n').filter(line => line !== '');
}

/** A rule on the clients' own host would tell their kernel that the packet was not sent. */
async function dropAtMembers(hosts: readonly Host[], matches: readonly string[]): Promise<void> {
  await Promise.all(hosts.map(host => host.dropOnly(matches)));
}

async function untilServing(cluster: EtcdCluster, { name, clientUrl }: EtcdMember): Promise<void> {
  const get = ['get', 'ready', '--command-timeout=1s'];
  await until(async () => (await cluster.etcdctl(get, undefined, [clientUrl])) === '', name);
}

async function restartInTurn(cluster: EtcdCluster): Promise<void> {
  for (const member of cluster.members) {
    await member.stop('SIGTERM');
    member.start();
    await untilServing(cluster, member);
    // HAProxy takes a member back after two checks.
    await sleep(4_000);
  }
}

async function stepDown(cluster: EtcdCluster, leader: EtcdMember): Promise<void> {
  const successor = cluster.members.find(member => member !== leader) as EtcdMember;
  const listed = await cluster.etcdctl(['member', 'list']);
  const [id = ''] = new RegExp(`^\\w+(?=, started, ${successor.name},)`, 'm').exec(listed) ?? [];
  await cluster.etcdctl(['move-leader', id], undefined, [leader.clientUrl]);
}

/** As in the systemd unit, which then kills the process. */
const STOP_TIMEOUT_MS = 1_000;

async function restartProxies({ local }: Deployment): Promise<void> {
  const stopping = Promise.race([local.gateway.program.kill('SIGTERM'), sleep(STOP_TIMEOUT_MS)]);
  await Promise.all([local.haproxy.restart(), stopping.then(() => local.gateway.restart())]);
  await local.gateway.untilServing('source');
}

function pointFirstName(deployment: Deployment, [target]: readonly Host[]): void {
  const { sites, sourceHosts } = deployment.pair;
  sites.setRecord(deployment.nameOf(sourceHosts[0] as Host), target?.address());
}

async function enableAuth({ pair }: Deployment): Promise<void> {
  await pair.source.etcdctl(['auth', 'enable']);
}
