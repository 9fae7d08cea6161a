import { join, resolve } from 'node:path';
import { isDeepStrictEqual } from 'node:util';
import { stringify } from 'yaml';
import { makeDirectory } from '../../base/util/files.ts';
import { type LoadedConfig, loadLogin } from '../../config/load.ts';
import { isPath } from '../../config/option.ts';
import { OPTIONS, type OptionName } from '../../config/options.ts';
import { credentialsDropIn } from '../../config/systemd.ts';
import { AtomicFile, TEXT_FORMAT } from '../../storage/data-dir/atomic-file.ts';
import { reverseOptions } from './reverse-options.ts';

/** The options that drop-ins set through variables, which override config.yaml. */
const CREDENTIALS = [
  'sourceKey',
  'sourcePasswordFile',
  'destKey',
  'destPasswordFile',
  'peerKeyFile',
  'standbyPeerKeyFile',
] as const;

type Values = Partial<Record<OptionName, unknown>>;

export interface ReverseFiles {
  readonly config: string;
  /** Absent if the configuration names no private key or password file. */
  readonly systemd_drop_in?: string;
}

/**
 * Writes the configuration of the reverse direction into `folder`. config.yaml contains no secret,
 * because the packaged service needs it to be world-readable.
 */
export async function writeReverseFiles(
  { config, settings }: LoadedConfig,
  folder: string,
): Promise<ReverseFiles> {
  await makeDirectory(folder);
  const write = async (name: string, text: string): Promise<string> => {
    await new AtomicFile(join(folder, name), TEXT_FORMAT).write(text);
    return join(folder, name);
  };
  const reversed = reverseOptions(config);
  const explicit = settings.filter(({ origin }) => origin !== 'default');
  const values: Values = {
    ...Object.fromEntries(explicit.map(({ name, given }) => [name, given])),
    dataDir: config.dataDir.path,
    config: undefined,
  };
  for (const [name, value] of Object.entries(reversed) as [OptionName, unknown][])
    values[name] = isDeepStrictEqual(value, OPTIONS[name].default) ? undefined : value;
  for (const side of ['source', 'dest'] as const) {
    if (reversed[`${side}User`]?.includes(':') !== true) continue;
    const { user, password } = loadLogin(side, reversed, {});
    values[`${side}User`] = user;
    values[`${side}PasswordFile`] = await write(`${side}-password`, `${password}\n`);
  }
  const credentials = CREDENTIALS.map(name => [name, values[name] as string | undefined] as const);
  const file = await write('config.yaml', configText(values));
  if (credentials.every(([, path]) => path === undefined)) return { config: file };
  // The name sorts last, to override the other drop-ins.
  const dropIn = await write('zz-failback.conf', credentialsDropIn('failback', credentials));
  return { config: file, systemd_drop_in: dropIn };
}

function configText(values: Values): string {
  const entries = Object.entries(OPTIONS).map(([name, option]) => {
    const value = values[name as OptionName];
    return [option.flag, isPath(option) && typeof value === 'string' ? resolve(value) : value];
  });
  return `# Written by \`etcd-syncer failback\`.\n${stringify(Object.fromEntries(entries), { lineWidth: 0 })}`;
}
