// The last step of both demos: the source is lost, and a client behind the gateway keeps its lease
// and its watch. The client is etcdctl, and is started only once.
import { spawn } from 'node:child_process';
import { killOnExit } from '../test/kit/at-end.ts';
import { cleanEnvironment } from '../test/kit/cluster.ts';
import { monitorForCrash } from '../test/kit/crashes.ts';
import { GatewayProcess } from '../test/kit/gateway.ts';
import { until } from '../test/kit/until.ts';
import { type Sites, showCommand } from './demo-undo.ts';

/** The service stores these, so that the emergency command needs no options. */
export const FAILOVER_OPTIONS = ['--skip-compaction', '--leases-in-background'];

const PREFIX = '/providers/';
const [FIRST, SECOND] = [`${PREFIX}cart`, `${PREFIX}checkout`];
const TTL = '30';

/** Throws unless the client survives. The service must run with FAILOVER_OPTIONS. */
export async function demoFailover(
  { source, destination, syncer }: Sites,
  print: (text: string) => void,
): Promise<void> {
  await using gateway = await GatewayProcess.start([
    `--source-endpoints=${source.endpoints}`,
    `--dest-endpoints=${destination.endpoints}`,
  ]);
  print(`etcd-syncer gateway --listen-addr=${gateway.address} --data-dir=${gateway.dataDir}`);
  for (const flag of gateway.flags) print(`        ${flag}`);
  await gateway.untilServing('source');
  const call = (...args: string[]): Promise<string> =>
    source.etcdctl(args, undefined, [gateway.address]);
  const start = (...args: string[]) =>
    startClient(source.programs.etcdctl, [`--endpoints=${gateway.address}`, ...args]);

  const [, lease = ''] = (await call('lease', 'grant', TTL)).split(' ');
  using keepAlive = start('lease', 'keep-alive', lease);
  const { header } = JSON.parse(await call('put', FIRST, 'up', `--lease=${lease}`, '-w=json'));
  using watch = start('watch', '--prefix', PREFIX, `--rev=${header.revision}`);
  await until(() => watch.output.includes(FIRST), 'the watch to begin');
  await until(async () => (await destination.etcdctl(['get', FIRST])) !== '', 'replication');
  print(`a client of the gateway holds ${FIRST} with a lease, and watches ${PREFIX}`);

  print('sending SIGKILL to every member of the source');
  await Promise.all(source.members.map(member => member.stop('SIGKILL')));
  await showCommand(syncer, ['promote', '--accept-loss'], print);
  await gateway.untilServing('destination');
  keepAlive.output = '';
  await call('put', SECOND, 'up');
  await until(() => watch.output.includes(SECOND), 'the watch to continue');
  print(`the same watch has received ${SECOND} from the new primary`);
  await until(() => keepAlive.output.includes('keepalived'), 'the lease to be renewed');
  const held = await destination.etcdctl(['lease', 'timetolive', lease, '--keys']);
  if (!held.includes(FIRST)) throw new Error(`the client has lost its key: ${held}`);
  print(`the same lease has been renewed there, and still holds ${FIRST}`);
  print('failed over: the client needed no restart and no new address');
}

/** Every wait fails if the client exits. */
function startClient(etcdctl: string, args: readonly string[]): Disposable & { output: string } {
  const child = spawn(etcdctl, args, { env: cleanEnvironment() });
  killOnExit(child);
  const stopMonitoring = monitorForCrash(() =>
    child.exitCode === null ? undefined : `etcdctl ${args.join(' ')} has exited: ${client.output}`,
  );
  const client = {
    output: '',
    [Symbol.dispose](): void {
      stopMonitoring();
      child.kill('SIGKILL');
    },
  };
  for (const stream of [child.stdout, child.stderr])
    stream.on('data', chunk => (client.output += chunk));
  return client;
}
