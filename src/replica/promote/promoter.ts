import { SyncerError } from '../../base/errors/errors.ts';
import type { ModeContext } from '../../server/mode.ts';
import type { PromotionRequest } from '../../server/promotion/types.ts';
import { type LedStandby, StandbyCutOver } from './promotion.ts';

/** @param standby undefined until the learner has joined the source, or the source was found to be unreachable */
export function startPromotion(
  { promotions, logger, signal }: Pick<ModeContext, 'promotions' | 'logger' | 'signal'>,
  standby: LedStandby | undefined,
  request: PromotionRequest,
): void {
  refuseMirrorOptions(request);
  if (standby === undefined) {
    throw new SyncerError('PROMOTE_SOURCE_SILENT', 'there is no seat in the source yet');
  }
  // Only a dry run can still be running. It changes nothing, so it gives way.
  promotions.current?.callOff();
  const previous = promotions.idle();
  const promotion = new StandbyCutOver({ request, standby, logger });
  promotions.add(promotion, () => previous.then(() => promotion.run(signal)));
}

function refuseMirrorOptions({ check, bumpMargin, leaseGrace }: PromotionRequest): void {
  const flags = [
    ...(check ? ['--check'] : []),
    ...(bumpMargin === undefined ? [] : ['--bump-revision']),
    ...(leaseGrace === 0 ? [] : ['--lease-grace']),
  ];
  if (flags.length === 0) return;
  const text = `${flags.join(', ')}: a standby of --mode=replica has the revisions and leases of the source`;
  throw new SyncerError('CONFIG_INVALID', text);
}
