// @module-tag ci
// @module-tag sites
import { expect, test } from 'vitest';
import { tcpAddressOf } from '../../src/base/net/reach.ts';
import { fenceRules } from '../../src/cli/fence/rules.ts';
import { MAIN, programEnvironment } from '../kit/main-file.ts';
import { CommandError, runCommand } from '../kit/run-command.ts';
import { Job } from '../kit/sites/helper.ts';
import { Namespace } from '../kit/sites/namespace.ts';

const PRIMARY = ['http://10.0.2.1:2379', 'http://[fd02::1]:2379'];
/** The router translates these to the primary's addresses, as kube-proxy does for a Service. */
const SERVICE = ['http://10.96.0.10:2379', 'http://[fd96::10]:2379'];
const STANDBY = 'http://10.0.2.1:3379';
const TRANSLATE = `ip daddr 10.96.0.10 dnat ip to 10.0.2.1; ip6 daddr fd96::10 dnat ip6 to fd02::1;`;
const LISTEN = `net.createServer(socket => socket.destroy()).listen(process.argv[1], () => console.log())`;

/** A client, and behind a router a host on which only the standby's port is open. */
async function createNetwork() {
  await using stack = new AsyncDisposableStack();
  const create = async (): Promise<Namespace> => stack.use(await Namespace.create());
  const [client, router, servers] = [await create(), await create(), await create()];
  await router.run(['sysctl', 'net.ipv4.ip_forward=1', 'net.ipv6.conf.all.forwarding=1']);
  for (const [i, host] of [client, servers].entries()) {
    const n = i + 1;
    for (const each of [router, host])
      await each.run(['sysctl', 'net.ipv6.conf.default.accept_dad=0']);
    await router.ip(
      `link add name lan${n} type veth peer name eth0 netns ${host.pid}`,
      `address add 10.0.${n}.254/24 dev lan${n}`,
      `address add fd0${n}::fe/64 dev lan${n}`,
      `link set lan${n} up`,
    );
    await host.ip(
      `address add 10.0.${n}.1/24 dev eth0`,
      `address add fd0${n}::1/64 dev eth0`,
      'link set eth0 up',
      `route add default via 10.0.${n}.254`,
      `route add default via fd0${n}::fe`,
    );
  }
  await router.ip('route add 10.96.0.0/24 dev lan2', 'route add fd96::/64 dev lan2');
  await router.nft(
    'add table inet service',
    `add chain inet service routed { type nat hook prerouting priority -100; ${TRANSLATE} }`,
    `add chain inet service local { type nat hook output priority -100; ${TRANSLATE} }`,
  );
  const listen = (port: number): Promise<Job> =>
    Job.start([...servers.launcher, process.execPath, '-e', LISTEN, `${port}`]);
  stack.use(await listen(3379));
  return Object.assign(stack.move(), { client, router, listen });
}

async function loadFence(host: Namespace, endpoints: readonly string[]): Promise<void> {
  await host.run(['nft', '--file', '-'], fenceRules(endpoints.map(tcpAddressOf), []));
}

/** Returns the exit code, followed by the output. */
async function testFence(host: Namespace, endpoints: readonly string[]): Promise<string> {
  const [program = '', ...args] = [
    ...[...host.launcher, process.execPath, MAIN, 'fence', '--test'],
    ...[`--source-endpoints=${endpoints.join()}`, `--dest-endpoints=${STANDBY}`],
  ];
  try {
    return `0 ${await runCommand(program, args, { env: programEnvironment() })}`;
  } catch (error) {
    if (!(error instanceof CommandError)) throw error;
    return `${error.exitCode} ${error.stdout || error.stderr}`;
  }
}

test('fence --test does not take a closed port for the fence', async () => {
  await using network = await createNetwork();
  const { client } = network;
  expect(await testFence(client, PRIMARY)).toMatch(/^3 Not confirmed: .* as a stopped etcd does/);
  await loadFence(client, PRIMARY.slice(0, 1));
  expect(await testFence(client, PRIMARY)).toContain(`3 Not confirmed: ${PRIMARY[1]} refused`);
  await loadFence(client, PRIMARY);
  expect(await testFence(client, PRIMARY)).toContain(`0 Fenced: ${PRIMARY.join(', ')}\n`);
}, 60_000);

test('the fence stops an address that is translated, before or after the translation', async () => {
  await using network = await createNetwork();
  await using _ = await network.listen(2379);
  const { client, router } = network;
  expect(await testFence(client, SERVICE)).toMatch(/^3 Not fenced/);
  await loadFence(router, SERVICE);
  for (const host of [client, router]) expect(await testFence(host, SERVICE)).toMatch(/^0 Fenced/);
  await loadFence(router, PRIMARY);
  expect(await testFence(client, SERVICE)).toMatch(/^0 Fenced/);
}, 60_000);
