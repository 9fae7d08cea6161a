import { errorText } from '../../base/errors/errors.ts';
import { orAborted } from '../../base/util/or-aborted.ts';
import type { Context } from '../../config/context.ts';
import { askMajority } from '../virtual-members/removed-ids.ts';
import { openPeerClient, standbyPeerSettings } from '../peer/peer-client.ts';
import { PeerPorts } from '../peer/peer-ports.ts';
import type { SwitchoverRecord } from '../records/switchover-record.ts';
import { compareUndo, type PendingUndo } from '../records/undo-record.ts';

/** The other instance waits 1 s for the response to its record. */
const TIMEOUT_MS = 500;

interface DroppedUndo extends PendingUndo {
  readonly standby: bigint;
}

/** Returns the unfinished undo in `own` that `by` would replace, without continuing or completing it. */
export function findDroppedUndo(
  own: SwitchoverRecord,
  by: SwitchoverRecord,
): DroppedUndo | undefined {
  const { promotion, pending, undone } = own.undo ?? {};
  if (promotion === undefined || pending === undefined) return undefined;
  if (by.count !== own.count || by.undo?.undone !== undone) return undefined;
  if (idOf(by.undo?.pending) === idOf(pending)) return undefined;
  if (compareUndo(by.undo, own.undo) <= 0) return undefined;
  return { ...pending, standby: promotion.standby };
}

/**
 * Instances that cannot reach each other may each begin an undo, and the order of their records does
 * not say which one has fenced the standby. Only that one's record can complete it or lift the fence.
 * Keeping it has the same effect as a lost message, so it needs no guard of its own.
 */
export class UndoRetention {
  #keptId: bigint | undefined;

  /**
   * True while the standby lists a virtual member of the undo. Repeats the last result if the standby
   * does not respond. Never rejects.
   */
  async mustKeep(context: Context, undo: DroppedUndo): Promise<boolean> {
    const { logger } = context;
    const id = idOf(undo);
    try {
      const isListed = await askIsListed(context, undo);
      if (isListed && this.#keptId !== id)
        logger.warn("ignoring another instance's switchover record until the undo has ended");
      if (isListed !== undefined) this.#keptId = isListed ? id : undefined;
    } catch (error) {
      logger.debug({ reason: errorText(error) }, 'could not read the standby');
    }
    return id !== undefined && this.#keptId === id;
  }
}

async function askIsListed(
  { config, logger }: Context,
  { standby, real, virtual }: DroppedUndo,
): Promise<boolean | undefined> {
  using peers = await openPeerClient(standbyPeerSettings(config), logger);
  const ports = new PeerPorts(peers.http, standby, logger);
  const answer = askMajority(real, async member =>
    (await ports.listAt(member)).some(({ id }) => virtual.some(own => own.id === id)),
  );
  return await orAborted(answer, AbortSignal.timeout(TIMEOUT_MS));
}

/** Identifies an undo. The IDs of virtual members are random. */
function idOf(undo: PendingUndo | undefined): bigint | undefined {
  return undo?.virtual[0]?.id;
}
