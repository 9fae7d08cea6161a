import type { Config } from '../config/options.ts';
import { dropInOf, installedUnitOf } from '../config/systemd.ts';
import { archiveAccess } from './archive-access.ts';
import type { Existing } from './existing.ts';
import { type CommonFacts, isPair, type SourceFacts } from './facts.ts';
import { type GatewaySetup, writeGateway } from './gateway-files.ts';
import { findKit, type Kit, writeKit } from './kit-files.ts';
import { type NewFiles, readIfExists } from './new-files.ts';
import { peerUrlsOf } from './plan.ts';
import type { Request, Settings } from './request.ts';
import { shareWithService } from './service.ts';

/* Writes the files beside a configuration: the unit's drop-in, the gateway's files and the emergency kit. */

export interface Companions {
  /** The systemd drop-in, if the unit needs one. */
  readonly dropIn: string | undefined;
  /** Absent for a ZooKeeper source, and without a standby. */
  readonly gateway: GatewaySetup | undefined;
  /** Absent without a standby. */
  readonly kit: Kit | undefined;
}

interface CompanionRequest extends Request {
  /** The ports of the host's other configurations. */
  readonly reserved: readonly number[];
  /** Set if an earlier run has written the configuration, so that only missing files are added. */
  readonly existing: Existing | undefined;
}

export async function writeCompanions(
  request: CompanionRequest,
  facts: SourceFacts | CommonFacts,
  settings: Settings,
  config: Config,
  files: NewFiles,
): Promise<Companions> {
  const { out, flags, reserved, existing } = request;
  const dropIn = writeDropIn(request, settings, facts, files);
  const kit = existing && (await findKit(out));
  if (!('source' in facts))
    return { dropIn, gateway: undefined, kit: kit ?? (await writeKit({ out, flags }, files)) };
  if (!isPair(facts)) return { dropIn, gateway: undefined, kit: undefined };
  const gateway = await writeGateway({ out, settings, config, facts, flags, reserved }, files);
  const { sourcePeers, standbyPeers } = config;
  const peerUrls = {
    source: sourcePeers.length > 0 ? sourcePeers : peerUrlsOf(facts.source),
    dest: standbyPeers.length > 0 ? standbyPeers : peerUrlsOf(facts.dest),
  };
  return { dropIn, gateway, kit: kit ?? (await writeKit({ out, flags, peerUrls }, files)) };
}

/** Returns the drop-in's path, if the unit needs one. */
function writeDropIn(
  { out, environment, existing }: CompanionRequest,
  settings: Settings,
  { config: { archive }, identities }: SourceFacts | CommonFacts,
  files: NewFiles,
): string | undefined {
  const unit = installedUnitOf(out);
  if (unit === undefined) return undefined;
  if (existing && readIfExists(dropInOf(unit))) return dropInOf(unit);
  const access = archive === undefined ? [] : archiveAccess(out, archive, environment, files);
  const paths = { out, dropIn: dropInOf(unit) };
  const isNeeded = shareWithService(paths, settings, Object.values(identities), files, access);
  return isNeeded ? paths.dropIn : undefined;
}
