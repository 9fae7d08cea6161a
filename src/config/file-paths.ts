import { existsSync, realpathSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { SyncerError } from '../base/errors/errors.ts';
import { DataDir } from '../storage/data-dir/data-dir.ts';
import type { RawSetting } from './config-file.ts';
import { isPath, type Option } from './option.ts';

/* Finds what a relative path in the configuration file refers to. */

/** Absolute paths, and those with a tilde or a variable, which the option's schema deals with. */
const NOT_RELATIVE = /^[/~]|\$/;

/** Throws CONFIG_INVALID if the path could mean two data directories. */
export function locatePath(option: Option, setting: RawSetting, configFile: string): RawSetting {
  const { value: path, from } = setting;
  if (!isPath(option, path) || typeof path !== 'string' || NOT_RELATIVE.test(path)) return setting;
  const beside = resolve(dirname(configFile), path);
  if (option.placeholder === '<file>')
    return !existsSync(path) && existsSync(beside) ? { ...setting, value: beside } : setting;
  const here = resolve(path);
  if (!hasData(here) || isSameFolder(here, beside)) return { ...setting, value: beside };
  const text = `${from}: ${option.flag} means ${beside}, beside the file, but ${here} has data: write the full path of the one to use`;
  throw new SyncerError('CONFIG_INVALID', text, { option: option.flag, from });
}

function hasData(path: string): boolean {
  const { identity, options, gateway } = new DataDir(path);
  return [identity, options, gateway].some(each => existsSync(each.path));
}

function isSameFolder(existing: string, other: string): boolean {
  return existsSync(other) && realpathSync(existing) === realpathSync(other);
}
