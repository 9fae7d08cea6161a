// One function for each chapter of the guide. Each runs its blocks, and does what its prose asks for.
import { rmSync } from 'node:fs';
import { setTimeout as sleep } from 'node:timers/promises';
import type { Guide } from '../../kit/guide.ts';
import type { Sites } from '../../kit/sites/sites.ts';
import type { Findings } from '../findings.ts';
import {
  authenticate,
  CONTROL_PLANE_NAME,
  checkEncrypted,
  checkWorkload,
  deploy,
  type Witness,
} from './production.ts';
import type { Server } from './server.ts';

export interface Scene extends Readonly<Record<'a1' | 'b1' | 'b2' | 'b3', Server>> {
  readonly guide: Guide;
  readonly sites: Sites;
  readonly witness: Witness;
  readonly findings: Findings;
}

/** Long enough for the kubelet to kill an API server that has no etcd, as in a real disaster. */
const OUTAGE_MS = 180_000;
const GATEWAY_STATUS = 'etcd-syncer status --data-dir=/var/lib/etcd-syncer-gateway --json';
const API_READY = 'kubectl get --raw=/readyz --request-timeout=3s';
const STATUS_ANSWERS = /^(Primary|Standby's data|Can fail over| {16}\S)/;

export async function setUp({ guide, a1, b1, findings }: Scene): Promise<void> {
  await guide.run('read-configuration', a1);
  await guide.run('send-keys', a1);
  a1.deliverTo(b1);
  await guide.run('issue-certificates', b1, { excerpt: /etcd\/server/ });
  for (const server of [a1, b1]) await guide.run('start-gateway', server);
  for (const server of [a1, b1]) await untilGatewayServes(server, 'source');
  await guide.run('check-gateway', a1);
  await guide.run('declare-external', a1);
  a1.deliverTo(b1);

  const elapsed = stopwatch();
  await guide.run('use-gateway', a1);
  await a1.until(`ss -Htn state established dport = 23790 | grep -c . && ${API_READY}`);
  findings.figure("setup: a1's API server is ready behind its gateway", elapsed());

  await guide.run('join', b1, { excerpt: /^\[etcd\]|is healthy|has joined|labeled/ });
  await guide.run('init', b1);
  await guide.run('start-service', b1);
  await untilProtected(b1);
  await guide.run('status', b1, { excerpt: STATUS_ANSWERS });
  await guide.run('check-keys', b1, { excerpt: /^(NAME|database|ATTRIBUTE|Username)/ });
  await checkEncrypted(b1, findings);
}

export async function rehearse(scene: Scene): Promise<void> {
  const { guide, a1, b1, b2, b3, witness, findings } = scene;
  const production = [port(a1, 2379), port(a1, 6443), port(b1, 6443), port(b2, 10250)];
  const open = await reachable(b3, production);
  findings.check('without the firewall, b3 reaches', open.length === production.length, `${open}`);
  await guide.run('isolate', b3);
  await guide.run('rehearse', b1, {
    excerpt: /^(Rehearsal started|The standby is writable|End the)/,
  });
  b1.deliverTo(b3);
  await guide.run('start-test', b3);
  await guide.run('test', b3);

  findings.none("rehearsal: production's ports that b3 reaches", await reachable(b3, production));
  findings.none("rehearsal: b3's ports that b2 reaches", await reachable(b2, [port(b3, 6443)]));
  const user = await authenticate(a1, await b3.run('kubectl -n shop create token default'));
  findings.check("rehearsal: the test's token in production", user.includes('Unauthorized'), user);
  const nodes = await b1.run(
    `kubectl --server=https://${port(b1, 6443)} get nodes -o name | xargs`,
  );
  findings.check("rehearsal: b1's API server stays with production", !nodes.includes('b3'), nodes);
  await checkWorkload(a1, witness, findings, 'rehearsal');

  await guide.run('stop-test', b3);
  await guide.run('undo', b1);
  await b3.powerOff();
  await untilProtected(b1);
}

export async function failOver(scene: Scene): Promise<void> {
  const { guide, sites, a1, b1, witness, findings } = scene;
  // In this order, no connection is closed.
  await sites.a.disconnect();
  await a1.powerOff();
  await sleep(OUTAGE_MS);
  const starts = await b1.run('ls /var/log/pods/*/kube-apiserver | xargs');
  findings.check("outage: b1's API server has been restarted", starts !== '0.log', starts);
  await guide.run('status-in-outage', b1, { excerpt: STATUS_ANSWERS });

  const elapsed = stopwatch();
  sites.setRecord(CONTROL_PLANE_NAME, b1.host.address());
  await guide.run('promote', b1);
  findings.figure('failover: promote has ended', elapsed());
  await guide.run('restart-kubelet', b1);
  findings.figure('failover: the API server is ready', elapsed());
  await guide.run('taint', b1);
  await guide.run('deploy', b1);
  findings.figure('failover: a new deployment has its pod', elapsed());
  const web = "kubectl -n shop get pods -l app=web -o jsonpath='{..nodeName} {..phase}'";
  await b1.until(web, /^b2 Running$/);
  findings.figure("failover: the lost node's pod is replaced and deleted", elapsed());
  await guide.run('check-cluster', b1);

  await checkWorkload(b1, witness, findings, 'failover');
  const servers = await b1.run(
    "kubectl get endpointslice kubernetes -o jsonpath='{..addresses[*]}'",
  );
  findings.check('failover: the API servers for pods', servers === b1.host.address(), servers);
}

export async function returnToFirstSite(scene: Scene): Promise<void> {
  const { guide, sites, a1, b1, witness, findings } = scene;
  rmSync(a1.path('/etc/systemd/system/multi-user.target.wants/kubelet.service'));
  await sites.a.reconnect();
  await a1.powerOn();
  await untilGatewayServes(a1, 'destination');
  await guide.run('check-returned-gateway', a1);
  await guide.run('start-kubelet', a1);
  await a1.until(`${API_READY} --server=https://${port(a1, 6443)}`);
  await guide.run('failback', b1, { excerpt: /^(Failback|Saved|Update|node\/)/ });
  await untilProtected(b1);

  const processes = async (): Promise<string> => {
    const command = 'pidof kube-apiserver kube-controller-manager kube-scheduler';
    return `${await a1.run(command)}, ${await b1.run(command)}`;
  };
  const before = await processes();
  await guide.run('switchover', b1, { excerpt: /^(Switchover|Update)/ });
  sites.setRecord(CONTROL_PLANE_NAME, a1.host.address());
  for (const server of [a1, b1]) await untilGatewayServes(server, 'source');
  // The gateways close the old connections over 10 s, and a controller exits 10 s after it last wrote.
  await sleep(25_000);
  await deploy(a1, 'returned');
  const after = await processes();
  findings.check('switchover: the control plane keeps its PIDs', after === before, after);
  await a1.run('kubectl -n shop get deployment probe');
  await checkWorkload(a1, witness, findings, 'return');
  await untilProtected(b1);
  await b1.run('etcd-syncer check');
}

export async function renewCertificates({ guide, b1, findings }: Scene): Promise<void> {
  await b1.run('touch before-renewal');
  await guide.run('renew', b1);
  const count = await b1.run("find /etc/kubernetes -name '*.crt' -newer before-renewal | wc -l");
  findings.check('renewed certificates', count === '4', count);
  await untilGatewayServes(b1, 'source');
  await b1.until(`${API_READY} --server=https://${port(b1, 6443)}`);
}

function untilGatewayServes(server: Server, side: 'source' | 'destination'): Promise<void> {
  return server.until(GATEWAY_STATUS, new RegExp(`"serving":\\s*"${side}"`));
}

function untilProtected(server: Server): Promise<void> {
  return server.until('etcd-syncer status', /Can fail over\W+Yes/i);
}

function port(server: Server, number: number): string {
  return `${server.host.address()}:${number}`;
}

async function reachable(from: Server, ports: readonly string[]): Promise<string[]> {
  const attempts = await Promise.all(
    ports.map(each => from.execute(`timeout 5 bash -c '</dev/tcp/${each.replace(':', '/')}'`)),
  );
  return ports.filter((_, index) => attempts[index]?.exitCode === 0);
}

function stopwatch(): () => string {
  const started = performance.now();
  return () => `after ${((performance.now() - started) / 1000).toFixed(0)} s`;
}
