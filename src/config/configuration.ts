import type { Configuration, ModeName } from '../base/model/configuration.ts';

export function configurationOf(config: {
  readonly source: Exclude<Configuration, 'replica'>;
  readonly mode: ModeName;
}): Configuration {
  return config.mode === 'replica' ? 'replica' : config.source;
}

/** The flags that select a configuration. */
export function flagsOf(configuration: Configuration): string {
  return configuration === 'replica' ? '--mode=replica' : `--source=${configuration} --mode=mirror`;
}
