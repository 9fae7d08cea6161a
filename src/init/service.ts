import { chmodSync, statSync } from 'node:fs';
import { dirname, resolve } from 'node:path';
import { isWorldReadable } from '../base/secret-file.ts';
import { isDryRun } from '../base/util/dry-run.ts';
import { environmentName, OPTIONS, type OptionName } from '../config/options.ts';
import { credentialLines } from '../config/systemd.ts';
import type { Identity } from './certificates.ts';
import { exists, type NewFiles, refuseExisting } from './new-files.ts';
import type { Settings } from './request.ts';

/** The unit's ProtectHome and PrivateTmp hide these folders. */
export const HIDDEN: RegExp = /^\/(home|root|run\/user|tmp|var\/tmp)\//;

/**
 * Lets a unit's dynamic user read what the configuration names. The configuration and init's
 * certificates hold no secret and become public, so that a renewal needs no restart. Every other
 * file is passed as a systemd credential. Returns true if that needed a drop-in.
 *
 * @param otherLines further lines for the drop-in
 */
export function shareWithService(
  { out, dropIn }: { readonly out: string; readonly dropIn: string },
  settings: Settings,
  identities: readonly Identity[],
  files: NewFiles,
  otherLines: readonly string[] = [],
): boolean {
  const own = identities.filter(({ request }) => request !== undefined);
  const publicFiles = [out, ...own.flatMap(({ ca, cert }) => [ca, cert])];
  // A gateway's certificate may have yet to be signed.
  for (const path of publicFiles.filter(exists)) {
    addMode(path, 0o044);
    addMode(dirname(path), 0o011);
  }
  const credentials = filesIn(settings).flatMap(([name, path]) => {
    const isReadable = publicFiles.includes(path) || (isWorldReadable(path) && !HIDDEN.test(path));
    const { flag } = OPTIONS[name];
    return isReadable ? [] : credentialLines(flag, environmentName(flag), resolve(path));
  });
  const lines = [...credentials, ...otherLines];
  if (lines.length === 0) {
    // An earlier configuration's drop-in would keep the service from starting once its files are gone.
    refuseExisting(dropIn);
    return false;
  }
  files.write(dropIn, `# Written by \`etcd-syncer init\`.\n[Service]\n${lines.join('\n')}\n`);
  addMode(dropIn, 0o044);
  addMode(dirname(dropIn), 0o055);
  return true;
}

/** Returns the settings that name a file. */
export function filesIn(settings: Settings): (readonly [OptionName, string])[] {
  return (Object.keys(settings) as OptionName[]).flatMap(name => {
    const path = settings[name];
    return OPTIONS[name].placeholder === '<file>' && typeof path === 'string' ? [[name, path]] : [];
  });
}

function addMode(path: string, bits: number): void {
  if (!isDryRun()) chmodSync(path, statSync(path).mode | bits);
}
