import { resolve } from 'node:path';
import type { Command } from 'commander';
import { SyncerError } from '../../base/errors/errors.ts';
import { isOwnHost } from '../../base/net/own-host.ts';
import { hostsOf } from '../../config/hosts.ts';
import { type GivenFlags, loadSettings } from '../../config/load.ts';
import { peerOptionsFor } from '../../config/own-urls.ts';
import { commandContext } from '../terminal/command-io.ts';

/** These may be the first command after `etcdctl member add`. */
const SEARCHING = ['run', 'bootstrap', 'preflight'];

/** Gives a command that has no peer URLs those of its learner, which may have been added by hand. */
export async function useOwnLearner(commander: Command): Promise<void> {
  const urls = await findLearnerUrls(commander).catch((error: unknown) => {
    // The command itself reports the options, files or primary that cannot be read.
    if (!(error instanceof SyncerError)) throw error;
  });
  if (urls === undefined) return;
  for (const [name, value] of Object.entries(peerOptionsFor(urls)))
    commander.setOptionValue(name, value);
}

async function findLearnerUrls(commander: Command): Promise<readonly string[] | undefined> {
  const { config, settings } = loadSettings(commander.opts() as GivenFlags, process.env);
  const isGiven =
    config.initialAdvertisePeerUrls.length > 0 ||
    settings.some(({ name, origin }) => name === 'listenPeerUrls' && origin !== 'default');
  // Under --ha, the learner may be another instance's.
  if (isGiven || config.source !== 'raft' || config.ha) return undefined;
  const stored = (await config.dataDir.identity.read())?.peerUrls;
  if (stored !== undefined) {
    if (stored.join() === config.listenPeerUrls.join()) return undefined;
    return (await Promise.all(hostsOf(stored).map(isOwnHost))).every(Boolean) ? stored : undefined;
  }
  if (!SEARCHING.includes(commander.name()) || config.sourceEndpoints.length === 0)
    return undefined;
  const { findAddedLearner } = await import('../../init/added-learner.ts');
  const file = resolve(config.config ?? config.dataDir.options.path);
  return await findAddedLearner(commandContext(config), file);
}
