import { existsSync } from 'node:fs';
import { isAbsolute } from 'node:path';
import { SyncerError } from '../../base/errors/errors.ts';
import { NO_FENCE } from '../../config/options/promotion.ts';
import { isFence } from '../../promotion/options.ts';
import type { PromotionStatus } from '../../promotion/types.ts';
import { overlap } from '../../etcd/client/endpoint-url.ts';
import { isRootOnly } from '../pair/find/access.ts';
import type { FenceCommand } from './fence.ts';
import type { Layer, Target } from './options.ts';

/*
 * Chooses among the stored fence commands. Each belongs to one cluster, whichever role that has now.
 * A program that only the service names is never run, since the caller may have more rights.
 */

const NAMES = ['fenceCommand', 'destFenceCommand'] as const;

/** Returns undefined if no fence command is stored for either cluster. */
export function storedFence(
  layers: readonly Layer[],
  { isReversed, ofService = {} }: Target,
): FenceCommand['programFor'] | undefined {
  const candidates = layers.filter(({ names }) => NAMES.some(name => names.includes(name)));
  const programs = candidates.flatMap(({ config }) => NAMES.map(name => config[name]));
  if (![...programs, ofService.fence_command, ofService.standby_fence_command].some(isFence))
    return undefined;
  return plan => {
    for (const layer of candidates) {
      const name = isSourceTheStandby(layer, plan, isReversed)
        ? 'destFenceCommand'
        : 'fenceCommand';
      const program = layer.names.includes(name) ? layer.config[name] : undefined;
      if (isFence(program)) requireSafe(program, layer);
      if (program !== undefined) return program;
    }
    if (!isFence(ofService.fence_command)) return ofService.fence_command;
    throw refusal(
      'the service has a fence command, but this command has no --config that names it',
    );
  };
}

/** The dry run names the cluster that would be promoted, which must never be the one that is fenced. */
function isSourceTheStandby(
  { config }: Layer,
  { destination, client_urls = [], differing_members = [] }: PromotionStatus,
  expected: boolean | undefined,
): boolean {
  const leftOut = differing_members.flatMap(member => member.client_urls);
  const standby = [...destination.split(','), ...client_urls, ...leftOut];
  const isSource = overlap(standby, [...config.sourceEndpoints, ...config.sourcePeers]);
  const isDestination = overlap(standby, [...config.destEndpoints, ...config.standbyPeers]);
  const isReversed = isSource || expected === true;
  if (isReversed !== (isDestination || expected === false)) return isReversed;
  throw refusal(`the stored fence command might fence the standby, ${destination}`);
}

function requireSafe(program: string, { file, isTrusted }: Layer): void {
  if (file === undefined) return;
  if (!isAbsolute(program)) throw refusal(`the fence command in ${file} is not an absolute path`);
  if (!existsSync(program)) throw refusal(`the stored fence command ${program} does not exist`);
  const isRoot = process.getuid?.() === 0;
  const exposed = isTrusted ? [file, program].find(path => isRoot && !isRootOnly(path)) : file;
  if (exposed !== undefined)
    throw refusal(
      `the stored fence command is not run, because another user can change ${exposed}`,
    );
}

function refusal(problem: string): SyncerError {
  const advice = `name the program with --fence-command, or fence the primary yourself and add --fence-command=${NO_FENCE}`;
  return new SyncerError('PROMOTE_FENCE_FAILED', `${problem}: ${advice}`);
}
