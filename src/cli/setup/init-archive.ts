import { shellQuote } from '../../base/util/shell-quote.ts';
import type { Config } from '../../config/options.ts';
import { stepCommand } from '../../config/suggestions.ts';
import { installedUnitOf, SERVICE_USER } from '../../config/systemd.ts';
import { isBucket } from '../../history/archive/stores/open-store.ts';
import type { ArchiveFacts } from '../../init/facts.ts';
import type { Step } from './init-steps.ts';

/* The steps with which `init` ends for an archive. They follow docs/2-set-up/archive.md. */

export const LAST_ARCHIVE_STEP: Step = [
  'Protect the store from this host, and load the alerts: see docs/2-set-up/archive.md.',
];

/** A dynamic user's ID can change at any start, so it cannot own a folder outside systemd's. */
export function folderStep({ archive }: Config, out: string): Step {
  if (archive === undefined || isBucket(archive) || !installedUnitOf(out)) return [];
  return [
    "Create the service's user, and give it the archive's folder:",
    `  systemd-sysusers --inline 'u ${SERVICE_USER}'`,
    `  chown -R ${SERVICE_USER}: ${shellQuote(archive)}`,
  ];
}

export function keySteps(archive: ArchiveFacts | undefined, config: Config, out: string): Step[] {
  if (archive === undefined) return [];
  const { newKey } = archive;
  const key = newKey === undefined ? 'KEY_FILE' : shellQuote(newKey.path);
  const identity = config.archiveUnencrypted ? '' : ` --archive-identity=${key}`;
  const test = [
    'Once the archive has its first snapshot, test a restore:',
    stepCommand('check', out) + identity,
  ];
  if (newKey === undefined) return [test];
  const move = [
    'Move the private key off this host, and keep it in two safe places. Nothing can be restored without it:',
    `  ${newKey.path}`,
  ];
  return [test, move];
}
