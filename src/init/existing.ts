import { statSync } from 'node:fs';
import { join } from 'node:path';
import { SyncerError } from '../base/errors/errors.ts';
import { hasAuthority, readPkiFolder } from '../base/tls/pki-folder.ts';
import { shellQuote } from '../base/util/shell-quote.ts';
import { isArchiveOnly } from '../config/configuration.ts';
import { type LoadedConfig, loadLogin, loadSettings } from '../config/load.ts';
import type { Config } from '../config/options.ts';
import { sdkVariablesFileOf, sdkVariablesText } from './archive-access.ts';
import { readCertificates } from './certificates.ts';
import { compareSettings } from './compare.ts';
import { type Difference, differenceError, directivesOf, HIDDEN_VALUE } from './difference.ts';
import { fileListOf } from './gateway-files.ts';
import { gatewayFileOf } from './gateway-plan.ts';
import { KIT_CONFIG, kitFolderOf } from './kit-plan.ts';
import { exists, isUntouchedSample, readIfExists } from './new-files.ts';
import { type InitRecord, readRecord } from './record.ts';
import { type Given, type InitFlags, OPTION_PREFIXES } from './request.ts';

/* Reads what an earlier `init` has left, without asking the clusters, which may have changed in any way since. */

export interface Existing {
  readonly loaded: LoadedConfig;
  /** True if the service has run, or if the earlier `init` was complete and ready. */
  readonly isSettled: boolean;
  /** About the files beside it that are missing. The operator may have moved them to other hosts. */
  readonly warnings: readonly string[];
}

/** Returns undefined if there is no configuration yet. Throws CONFIG_FILE if it differs from the request. */
export async function readExisting(
  out: string,
  given: Given,
  flags: InitFlags,
  environment: NodeJS.ProcessEnv,
): Promise<Existing | undefined> {
  const text = isUntouchedSample(out) ? undefined : readIfExists(out);
  if (!text) return undefined;
  const loaded = loadSettings({ config: out }, {});
  const { config } = loaded;
  const record = readRecord(text);
  const differences = [
    ...compareSettings(given, flags, loaded, record),
    ...(await compareAuthorities(flags, config)),
  ];
  const passwords = comparePasswords(given, config);
  if (differences.length > 0) {
    const advice =
      'correct the command, or edit the file and restart etcd-syncer. For a second configuration, choose another --name or --out';
    throw differenceError(out, [...differences, ...passwords], advice);
  }
  if (passwords.length > 0) {
    const advice = `correct the password, or write it to the password file that is named there, and run \`etcd-syncer init --renew --config=${shellQuote(out)}\``;
    throw differenceError(out, passwords, advice);
  }
  refuseOtherSdkVariables(out, environment);
  const warnings = describeMissing(out, config);
  const isSettled = hasRun(config, record) || (record?.hasPassed === true && warnings.length === 0);
  return { loaded, isSettled, warnings };
}

function comparePasswords({ passwords }: Given, config: Config): Difference[] {
  return OPTION_PREFIXES.flatMap(side => {
    const [user, file] = [config[`${side}User`], config[`${side}PasswordFile`]];
    // Without either, the service gets its password from a variable.
    const isStored = user?.includes(':') || file !== undefined;
    if (!(passwords[side] && isStored)) return [];
    if (loadLogin(side, config, {}).password === passwords[side]) return [];
    return { setting: `${side}-password`, existing: HIDDEN_VALUE, requested: HIDDEN_VALUE };
  });
}

/** The PKI folders may have been deleted or emptied, and a CA that was renewed still has its key. */
async function compareAuthorities(flags: InitFlags, config: Config): Promise<Difference[]> {
  const differences: Difference[] = [];
  for (const side of OPTION_PREFIXES) {
    const [folder, trustedFile] = [flags[`${side}Pki`], config[`${side}Cacert`]];
    if (folder === undefined || trustedFile === undefined || flags[`${side}Cacert`]) continue;
    if (!hasAuthority(folder)) continue;
    if (!exists(trustedFile)) {
      const text = `${config.config} names ${trustedFile}, which is missing: restore that folder, or move the configuration and its other files away and repeat this command`;
      throw new SyncerError('TLS_FILES', text);
    }
    const { ca } = readPkiFolder(folder, side).client;
    const [offered, trusted] = [await readCertificates(ca), await readCertificates(trustedFile)];
    if (!offered.some(({ publicKey }) => trusted.some(each => each.publicKey.equals(publicKey))))
      differences.push({ setting: `${side}-cacert`, existing: trustedFile, requested: ca });
  }
  return differences;
}

/** A shell may have more or fewer of these than the first one had, so only a changed value counts. */
function refuseOtherSdkVariables(out: string, environment: NodeJS.ProcessEnv): void {
  const file = sdkVariablesFileOf(out);
  const stored = new Map(directivesOf(readIfExists(file) ?? ''));
  const differences = directivesOf(sdkVariablesText(environment))
    .filter(([name, value]) => (stored.get(name) ?? value) !== value)
    .map(([setting]) => ({ setting, existing: HIDDEN_VALUE, requested: HIDDEN_VALUE }));
  const advice = 'correct the variables, or edit the file and restart etcd-syncer';
  if (differences.length > 0) throw differenceError(file, differences, advice);
}

/** `run` stores its options at each start. Older ones are those of an earlier pair in this directory. */
function hasRun({ dataDir }: Config, record: InitRecord | undefined): boolean {
  const { path } = dataDir.options;
  return exists(path) && statSync(path).mtimeMs >= (record?.writtenMs ?? 0);
}

function describeMissing(out: string, config: Config): string[] {
  if (isArchiveOnly(config)) return [];
  const [kit, gateway] = [kitFolderOf(out), gatewayFileOf(out)];
  const warnings: string[] = [];
  if (!exists(join(kit, KIT_CONFIG)))
    warnings.push(
      `Warning: ${kit} is missing. To write it again, run \`etcd-syncer init --renew --config=${shellQuote(out)}\`.`,
    );
  if (exists(fileListOf(out)) && !exists(gateway))
    warnings.push(`Warning: ${gateway} is missing. Copy it back from a gateway's host.`);
  return warnings;
}
