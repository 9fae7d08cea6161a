import { hasTlsFiles, type TlsFiles } from '../base/tls/tls-files.ts';
import { type OptionPrefix, tlsFilesOf } from '../config/load.ts';
import { modeFacts } from '../config/mode-facts.ts';
import type { Config } from '../config/options.ts';

/** Without files of its own, a replica's standby is assumed to share the source's CA. */
export function clientFilesOf(side: OptionPrefix, config: Config): TlsFiles {
  const files = tlsFilesOf(side, config);
  if (side === 'source' || !modeFacts(config).sharesCredentials || hasTlsFiles(files)) return files;
  const usesTls = config.destEndpoints.every(url => url.startsWith('https:'));
  return usesTls ? tlsFilesOf('source', config) : files;
}
