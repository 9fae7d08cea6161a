import { Program } from '../program.ts';
import type { Syncer } from '../syncer.ts';
import { until } from '../until.ts';
import type { SitePair, SitePairOptions } from './site-pair.ts';

/**
 * What is left of etcd-syncer when the operator fails over:
 *
 * - running: the process that saw the source fail.
 * - ha: two such instances. The command runs on the passive one's host.
 * - restarted: a process that was started after the source had failed.
 * - stopped: only the data directory. Replica mode cannot promote from that.
 * - standby-only: nothing. The command runs on a host that has never looked a name up.
 */
export const SITUATIONS = ['running', 'ha', 'restarted', 'stopped', 'standby-only'] as const;
export type Situation = (typeof SITUATIONS)[number];

export function instancesIn(situation: Situation): number {
  return situation === 'ha' ? 2 : 1;
}

/**
 * Cuts the source's site off, with its name server, and brings etcd-syncer into the situation.
 * Returns a function that starts `promote`, whose result the caller disposes of.
 */
export async function loseSourceSite(
  pair: SitePair,
  situation: Situation,
  { configuration, syncerOptions }: SitePairOptions,
): Promise<() => Program> {
  const promote = ['promote', '--accept-loss', '--json'];
  const inBackground = [...promote, '--leases-in-background'];
  const { syncer, syncers } = pair;
  const passive = situation === 'ha' ? await warmPassive(syncers) : undefined;
  await pair.sites.a.disconnect();
  if (situation === 'running') return () => pair.command(inBackground);
  if (situation === 'ha')
    return () => pair.command([...inBackground, `--http-token-file=${pair.tokenFile}`], passive);

  await syncer.kill();
  if (situation === 'stopped') return () => pair.command([...promote, ...pair.argsOf()]);
  if (situation === 'restarted') {
    syncer.start();
    await until(async () => (await syncer.status()).phase !== 'starting', 'the restart');
    return () => pair.command(inBackground);
  }

  await pair.syncerHosts[0]?.disconnect();
  const { launcher } = await pair.sites.b.addHost();
  const standby =
    configuration === 'replica'
      ? ['--mode=replica', `--standby-peers=${pair.urls(pair.destinationHosts, ['line'], 2380)}`]
      : [`--dest-endpoints=${pair.urls(pair.destinationHosts, ['line'], 2379)}`];
  const args = [...promote, '--standby-only', ...standby];
  return () => new Program(args, {}, { ...syncerOptions, launcher });
}

async function warmPassive(syncers: readonly Syncer[]): Promise<Syncer | undefined> {
  let passive: Syncer | undefined;
  await until(async () => {
    for (const syncer of syncers) if ((await syncer.status()).ha?.passive?.warm) passive = syncer;
    return passive !== undefined;
  }, 'a passive instance that can take over');
  return passive;
}
