import { setTimeout as sleep } from 'node:timers/promises';
import {
  instancesIn,
  loseSourceSite,
  SITUATIONS,
  type Situation,
} from '../../test/kit/sites/lost-site.ts';
import { CONFIGURATIONS, type Configuration, SitePair } from '../../test/kit/sites/site-pair.ts';
import { NEWEST_ZOOKEEPER, whyNoZooKeeper } from '../../test/mirror/sources/zookeeper/kit/jars.ts';
import { nowMs } from '../measure.ts';
import { rounds, type Variant } from '../rounds.ts';
import { hasSites } from '../site-contenders.ts';
import type { Figures, Scenario, ScenarioOptions } from '../types.ts';
import { until } from '../until.ts';

const SILENT_SECONDS = 15;
const SWITCH_NOW = 'Switch clients to';

export const lostSite: Scenario = {
  name: 'lost-site',
  what: `From the start of \`promote --accept-loss\` until clients can switch and until it exits, ${SILENT_SECONDS} s after the source's site and the first name server were cut off: with host names, against IP addresses.`,
  compared: ['switch_s', 'exit_s'],
  run,
};

async function run(options: ScenarioOptions): Promise<void> {
  if (!hasSites(options)) return;
  const noZooKeeper = whyNoZooKeeper(NEWEST_ZOOKEEPER);
  if (noZooKeeper !== undefined) options.progress(`zookeeper not run: ${noZooKeeper}`);
  const variants = CONFIGURATIONS.filter(each => each !== 'zookeeper' || !noZooKeeper).flatMap(
    configuration =>
      SITUATIONS.filter(each => each !== 'stopped' || configuration !== 'replica').flatMap(
        situation => variantsOf(configuration, situation),
      ),
  );
  await rounds(options, variants);
}

function variantsOf(configuration: Configuration, situation: Situation): readonly Variant[] {
  const withAddresses = `${configuration}, ${situation}, addresses`;
  return [false, true].map(usesNames => ({
    name: usesNames ? `${configuration}, ${situation}, names` : withAddresses,
    isSyncer: true,
    baselines: usesNames ? [withAddresses] : [],
    measure: options => measure(options, configuration, situation, usesNames),
  }));
}

async function measure(
  { source, members, build }: ScenarioOptions,
  configuration: Configuration,
  situation: Situation,
  usesNames: boolean,
): Promise<Figures> {
  const options = {
    configuration,
    usesNames,
    programs: source,
    sourceSize: members,
    destinationSize: members,
    instances: instancesIn(situation),
    syncerOptions: build,
  };
  await using pair = await SitePair.start(options);
  await pair.replicate();
  const promote = await loseSourceSite(pair, situation, options);
  await sleep(SILENT_SECONDS * 1_000);

  const startedMs = nowMs();
  await using command = promote();
  await until(async () => command.stderr.includes(SWITCH_NOW) || !command.isRunning);
  const switch_s = (nowMs() - startedMs) / 1_000;
  const code = await command.exited();
  const exit_s = (nowMs() - startedMs) / 1_000;
  if (code !== 0) throw new Error(`the promotion failed:\n${command.stdout}${command.stderr}`);
  await pair.destination.etcdctl(['put', '/after-failover', '1']);
  return { switch_s, exit_s };
}
