import type { Configuration, ModeName, PairConfiguration } from '../base/model/configuration.ts';

interface PairChoice {
  readonly source: Exclude<PairConfiguration, 'replica'>;
  readonly mode: ModeName;
}

/** The options that select a configuration. */
export interface ConfigurationChoice extends PairChoice {
  readonly archive?: string | undefined;
  readonly destEndpoints?: readonly string[];
}

export function configurationOf(config: ConfigurationChoice): Configuration {
  if (!isArchiveOnly(config)) return pairConfigurationOf(config);
  return config.source === 'watch' ? 'archive-watch' : 'archive';
}

export function pairConfigurationOf({ source, mode }: PairChoice): PairConfiguration {
  return mode === 'replica' ? 'replica' : source;
}

/** True if the options name an archive and no standby. */
export function isArchiveOnly(config: ConfigurationChoice): boolean {
  const { archive, destEndpoints = [], mode, source } = config;
  const meansPair = destEndpoints.length > 0 || mode === 'replica' || source === 'zookeeper';
  return archive !== undefined && !meansPair;
}

/** The flags that select a configuration. */
export function flagsOf(configuration: Configuration): string {
  if (configuration === 'archive') return '--archive and no standby';
  if (configuration === 'archive-watch') return '--source=watch, --archive and no standby';
  return configuration === 'replica' ? '--mode=replica' : `--source=${configuration} --mode=mirror`;
}
