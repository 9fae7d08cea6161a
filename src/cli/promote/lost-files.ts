import { existsSync } from 'node:fs';
import type { Context } from '../../config/context.ts';
import type { Config } from '../../config/options.ts';
import { inCurrentDirection } from '../pair/direction.ts';

type FileOption = keyof Config & `${string}${'Cacert' | 'Cert' | 'Key' | 'File'}`;

/** Files that work only together, and the options that depend on them. */
const CREDENTIALS: readonly (readonly [files: readonly FileOption[], others?: Partial<Config>])[] =
  [
    [['sourceCacert', 'sourceCert', 'sourceKey']],
    [['destCacert', 'destCert', 'destKey']],
    [['sourcePasswordFile'], { sourceUser: undefined }],
    [['destPasswordFile'], { destUser: undefined }],
    [
      ['peerTrustedCaFile', 'peerCertFile', 'peerKeyFile'],
      { peerCertAllowedCn: [], peerCertAllowedHostname: [] },
    ],
    [['standbyPeerTrustedCaFile', 'standbyPeerCertFile', 'standbyPeerKeyFile']],
  ];

/**
 * Leaves out the primary's credentials if their files are gone, as they may be with its site. The
 * primary then counts as unreachable, which only a failover accepts.
 */
export async function withoutLostFiles(context: Context): Promise<Config> {
  const { destCacert, destCert, destKey, destPasswordFile } = await inCurrentDirection(context);
  const needed = [destCacert, destCert, destKey, destPasswordFile];
  const isLost = (path: unknown): boolean =>
    typeof path === 'string' && !needed.includes(path) && !existsSync(path);
  let { config } = context;
  for (const [files, others] of CREDENTIALS) {
    const file = files.map(option => config[option]).find(isLost);
    if (file === undefined) continue;
    context.logger.warn(
      { file },
      "doing without the primary's credentials, since a file is missing",
    );
    config = { ...config, ...others, ...Object.fromEntries(files.map(name => [name, undefined])) };
  }
  return config;
}
