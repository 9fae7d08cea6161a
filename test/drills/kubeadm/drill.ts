// Runs the commands of docs/2-set-up/kubernetes.md. See docs/internals/testing.md.
import { existsSync } from 'node:fs';
import { binariesFor } from '../../kit/binaries.ts';
import { Guide } from '../../kit/guide.ts';
import { runCommand } from '../../kit/run-command.ts';
import { addressOf, GATEWAY } from '../../kit/sites/addresses.ts';
import type { Site } from '../../kit/sites/site.ts';
import { Sites } from '../../kit/sites/sites.ts';
import { canCreateSites, SITES_REQUIREMENT } from '../../kit/sites/supported.ts';
import type { Drill } from '../findings.ts';
import { canCreateMachine, Machine } from '../pods/machine.ts';
import { missingPrograms, program } from '../pods/tools.ts';
import { failOver, rehearse, renewCertificates, returnToFirstSite, setUp } from './chapters.ts';
import { diskOf, NODE_PROGRAMS } from './disk.ts';
import { COMPONENTS, packImages } from './images.ts';
import { CONTROL_PLANE_NAME, startProduction } from './production.ts';
import { Server } from './server.ts';

/** kubeadm 1.34 gives etcd flags that older releases lack. */
const ETCD_VERSION = '3.6';

export const kubeadm: Drill = {
  name: 'kubeadm',
  about: "the Kubernetes guide's commands: a second site, a rehearsal, a failover and the way back",
  missingTools: () => [
    ...missingPrograms([...NODE_PROGRAMS, ...COMPONENTS]),
    ...(existsSync('/usr/lib/systemd/systemd') ? [] : ['systemd']),
    ...(canCreateMachine() ? [] : ['root for namespaces and cgroups']),
    ...(canCreateSites() ? [] : [SITES_REQUIREMENT]),
  ],
  async run(_options, findings) {
    const guide = new Guide('2-set-up/kubernetes.md');
    const etcd = await binariesFor(ETCD_VERSION);
    const version = (await runCommand(program('kubeadm'), ['version', '-o=short'])).trim();
    findings.figure('versions', `Kubernetes ${version}, etcd ${etcd.version}`);
    // A machine's folder is removed even if the drill is killed.
    await using images = await Machine.create();
    await packImages(images.dir, version, etcd.etcd);

    await using sites = await Sites.create();
    await using a1 = await addServer(sites.a, images.dir);
    await using b1 = await addServer(sites.b, images.dir);
    await using b2 = await addServer(sites.b, images.dir);
    await using b3 = await addServer(sites.b, images.dir);
    console.error('  starting the existing cluster');
    await Promise.all([a1, b1, b3].map(server => boot(server, ['node', 'control-plane'])));
    await boot(b2, ['node']);
    sites.setRecord(CONTROL_PLANE_NAME, a1.host.address());
    const witness = await startProduction(a1, b2, version);

    const scene = { guide, sites, a1, b1, b2, b3, witness, findings };
    for (const chapter of [setUp, rehearse, failOver, returnToFirstSite, renewCertificates]) {
      console.error(`  ${chapter.name}`);
      await chapter(scene);
    }
    if (findings.passed) guide.finish();
  },
};

async function addServer(site: Site, images: string): Promise<Server> {
  const host = await site.addHost();
  // kubeadm finds the host's address by its default route. This one ends at the site's router.
  await host.namespace.ip(`route add default via ${addressOf(site.name, 'line', GATEWAY)}`);
  return new Server(host, diskOf(host, images));
}

async function boot(server: Server, images: readonly string[]): Promise<void> {
  await server.powerOn();
  await server.run(`sysctl net.ipv4.ip_forward=1
    systemctl enable containerd kubelet
    systemctl start containerd`);
  for (const name of images) await server.run(`ctr -n k8s.io images import /images/${name}.tar`);
}
