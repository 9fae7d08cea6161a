import { statSync } from 'node:fs';
import type { Logger } from '../../base/logger.ts';
import { appliesIn } from '../../config/applicability.ts';
import { readConfigFile, type Setting } from '../../config/config-file.ts';
import { type LoadedConfig, loadSettings } from '../../config/load.ts';
import type { Config, OptionName } from '../../config/options.ts';
import { usesStoredOptions } from '../../config/stored-options.ts';
import { inDirection, type PromotionOptions, pickOptions } from '../../promotion/options.ts';
import { isTrustedFile, unlessAbsent } from '../pair/find/access.ts';
import { fileAt } from '../pair/find/candidates.ts';
import { compare } from '../pair/find/choose.ts';

/*
 * Finds the options in effect for `promote`: its flags, then its variables and configuration file,
 * then the options with which the service was started.
 */

/** What is known of the pair that is to be promoted. */
export interface Target extends Pick<Config, 'source' | 'mode'> {
  /** undefined if that is unknown, as when flags name the standby. */
  readonly isReversed: boolean | undefined;
  /** The running service's options; undefined if none is running. */
  readonly ofService?: PromotionOptions;
  /** True if the service has answered at the data directory's socket. */
  readonly isAtSocket?: boolean;
}

/** One place on this host where options are stored. */
export interface Layer {
  readonly config: Config;
  /** The options that are set there. */
  readonly names: readonly OptionName[];
  /** undefined for the command's variables. */
  readonly file?: string;
  /** False for a file that the operator did not name, and that another user can change. */
  readonly isTrusted: boolean;
}

/** Returns the layers in order of precedence. */
export function findLayers(
  loaded: LoadedConfig,
  { ofService, isAtSocket }: Target,
  logger: Logger,
): Layer[] {
  const { config, settings } = loaded;
  const variables = { config, names: namesFrom('variable', settings), isTrusted: true };
  const lastRun = (): Layer[] => layerAt(config.dataDir.options.path);
  if (usesStoredOptions(config))
    return [variables, ...editsSinceStart(config, logger), ...lastRun()];
  // Flags may name other endpoints than those that the file's options are meant for.
  const named = [config.config ?? []].flat().map(file => ({
    ...(layerAt(file)[0] ?? { config, names: namesFrom('file', settings), file }),
    isTrusted: true,
  }));
  const started = ofService === undefined ? lastRun() : [];
  const hasDataDir = !namesFrom('default', settings).includes('dataDir');
  const isOfPair = (layer: Layer): boolean =>
    ['same', 'reversed', hasDataDir && 'unknown'].includes(compare(layer.config, config));
  const edits = (named.length === 0 ? lastRun() : [])
    .filter(
      layer => layer.isTrusted && (isAtSocket || (ofService === undefined && isOfPair(layer))),
    )
    .flatMap(layer => editsSinceStart({ ...layer.config, dataDir: config.dataDir }, logger));
  return [variables, ...named, ...edits, ...started.filter(isOfPair)];
}

/** A stored option for the other mode is left out. A flag is not, so that the mode can refuse it. */
export function optionsInEffect(
  loaded: LoadedConfig,
  layers: readonly Layer[],
  target: Target,
): PromotionOptions {
  const stored = layers.map(layer =>
    pickOptions(
      inDirection(layer.config, target.isReversed === true),
      name => layer.names.includes(name) && appliesIn(name, target),
    ),
  );
  return Object.assign({}, target.ofService, ...stored.toReversed(), optionsInFlags(loaded));
}

export function optionsInFlags({ config, settings }: LoadedConfig): PromotionOptions {
  return pickOptions(config, name => namesFrom('flag', settings).includes(name));
}

/** Returns the file with which the service was started, if it has changed since. */
function editsSinceStart(config: Config, logger: Logger): Layer[] {
  const lastRun = config.dataDir.options.path;
  const file = readConfigFile(lastRun).get('config')?.value;
  const changedMs = (path: string): number => unlessAbsent(() => statSync(path).ctimeMs) ?? 0;
  if (typeof file !== 'string' || changedMs(file) <= changedMs(lastRun)) return [];
  const edits = layerAt(file).filter(layer => compare(layer.config, config) !== 'different');
  if (edits.length === 0)
    logger.warn({ file }, "ignoring the changed file, which is invalid or another pair's");
  return edits;
}

function layerAt(file: string): Layer[] {
  if (fileAt(file).options === undefined) return [];
  const { config, settings } = loadSettings({ config: file }, {});
  return [{ config, names: namesFrom('file', settings), file, isTrusted: isTrustedFile(file) }];
}

function namesFrom(origin: Setting['origin'], settings: readonly Setting[]): OptionName[] {
  return settings.filter(setting => setting.origin === origin).map(({ name }) => name);
}
