import { SyncerError } from '../../../base/errors/errors.ts';
import { printable } from '../../../base/util/printable.ts';
import { shellQuote } from '../../../base/util/shell-quote.ts';
import {
  closedFolders,
  type FileRole,
  findNamedFile,
  listNamedFiles,
  ownNameOf,
} from '../../../config/names.ts';
import type { Config, OptionName } from '../../../config/options.ts';
import { overlap } from '../../../etcd/client/endpoint-url.ts';
import { DataDir } from '../../../storage/data-dir/data-dir.ts';
import { addressesOf } from '../describe.ts';
import { realPathOf } from './access.ts';
import { fileAt } from './candidates.ts';
import { type Candidate, choose } from './choose.ts';

/* Decides what --name selects, and keeps a command with a name away from every other pair. */

const ROLES: readonly FileRole[] = ['service', 'kit', 'gateway'];

export interface NameSearch {
  readonly environment: NodeJS.ProcessEnv;
  /** What the command does to its pair. One that starts replication must name its data directory. */
  readonly effect: 'reads' | 'changes' | 'starts';
  /** Receives warnings, and the name of a pair that is about to be changed. */
  readonly tell: (text: string) => void;
  /** `first` for a command about a gateway; `last` for one that takes its file if there is no other. */
  readonly gatewayFile?: 'first' | 'last' | undefined;
}

/** Returns the name's file, or else what runs under that name. Throws CONFIG_INVALID if there is neither. */
export function selectByName(
  name: string,
  { environment, gatewayFile }: NameSearch,
  findAll: () => readonly Candidate[],
): Candidate {
  const fileFor = (...roles: FileRole[]): Candidate | undefined => {
    const path = findNamedFile(name, roles, environment);
    return path === undefined ? undefined : fileAt(path);
  };
  const own = gatewayFile === 'first' ? fileFor('gateway', 'service') : fileFor('service');
  if (own !== undefined) return own;
  // Any user can give a service any name.
  const trusted = findAll().filter(({ isTrusted }) => isTrusted);
  const chosen =
    choose(
      trusted.filter(({ options }) => options?.name === name),
      false,
    ).chosen ??
    (gatewayFile === 'first' ? undefined : fileFor('kit')) ??
    (gatewayFile === 'last' ? fileFor('gateway') : undefined);
  if (chosen !== undefined) return chosen;

  const other = findNamedFile(name, ROLES, environment);
  if (other !== undefined) {
    const text = `of the configuration ${name}, this host has only ${other}, which this command cannot use. Run it on the host of the ${gatewayFile === 'first' ? 'gateway' : 'service'}`;
    throw new SyncerError('CONFIG_INVALID', text);
  }
  const names = new Set([
    ...listNamedFiles(environment, ROLES).map(each => each.name),
    ...trusted.flatMap(each => each.name ?? (each.options && ownNameOf(each.options)) ?? []),
  ]);
  const closed = closedFolders(environment).join(' or ');
  const text = [
    `no configuration named "${printable(name)}" was found on this host`,
    closed &&
      `This user cannot read ${closed}: if it is there, run the command as the folder's owner`,
    names.size === 0
      ? 'For a file elsewhere, use --config'
      : `Use --config for a file without a name, or one of these flags:${[...names].map(each => `\n  --name=${each}`).join('')}`,
  ];
  throw new SyncerError('CONFIG_INVALID', text.filter(Boolean).join('. '));
}

/**
 * Throws CONFIG_INVALID if the command's other flags lead to a pair that the name does not mean. A
 * name that no configuration has is only the learner's, and contradicts only another name.
 */
export function refuseOtherTarget(
  name: string,
  { environment, effect, tell }: NameSearch,
  given: (option: OptionName | 'endpoints') => string | undefined,
): void {
  const refuse = (flag: string): never => {
    const text = `the name ${printable(name)} and --${flag} mean different configurations. Leave out one of them; the name comes from --name or ETCD_SYNCER_NAME`;
    throw new SyncerError('CONFIG_INVALID', text);
  };
  const files = ROLES.flatMap(role => findNamedFile(name, [role], environment) ?? []).map(fileAt);
  const isOther = (options: Config | undefined): boolean => {
    const stated = options && ownNameOf(options);
    return stated === undefined ? files.length > 0 : stated !== name;
  };
  const [file, dataDir, archive] = [given('config'), given('dataDir'), given('archive')];
  const endpoints = Object.entries({
    'source-endpoints': given('sourceEndpoints'),
    'dest-endpoints': given('destEndpoints'),
    endpoints: given('endpoints'),
  }).filter(([, urls]) => urls);
  if (file) {
    const isOwn = files.some(({ path }) => realPathOf(path) === realPathOf(file));
    if (!isOwn && isOther(fileAt(file).options)) refuse('config');
  }
  // A start with a file or endpoints of its own may rename the service in that directory.
  if (dataDir && !(effect === 'starts' && (file || endpoints.length > 0))) {
    const isOwn = files.some(each => each.dataDir === realPathOf(dataDir));
    const stored = fileAt(new DataDir(dataDir).options.path).options;
    if (!isOwn && (stored !== undefined || !file) && isOther(stored)) refuse('data-dir');
  }
  const [own] = files;
  if (file || dataDir || own?.options === undefined) return;
  if (effect !== 'starts') {
    const addresses = Object.values(addressesOf(own.options)).flat();
    for (const [flag, urls = ''] of endpoints)
      if (!overlap(urls.split(','), addresses)) refuse(flag);
    if (archive && archive !== own.options.archive) refuse('archive');
  }
  tell(
    `warning: beside an address, --name selects no file. To use its options too, add --config=${shellQuote(own.path)}`,
  );
}
