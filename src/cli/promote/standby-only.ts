import { errorText, SyncerError } from '../../base/errors/errors.ts';
import { required } from '../../base/util/required.ts';
import { completeEtcdctl } from '../../clusters/etcdctl-commands.ts';
import { OtherPairsReader } from '../../clusters/primary/other-pairs.ts';
import type { Context } from '../../config/context.ts';
import { modeFacts } from '../../config/mode-facts.ts';
import type { StandalonePromotion, StandbyOnlyOptions } from '../../modes/definition.ts';
import { afterLoss } from '../../promotion/lost-writes.ts';
import {
  type PromotionRequest,
  type PromotionStatus,
  withIgnoredOptions,
} from '../../promotion/types.ts';
import { clientsFile, readClients, UNEXAMINED } from '../../server/restarts/client-watch.ts';
import { withRestarts } from '../../server/restarts/facts.ts';
import type { Clients } from '../../server/restarts/restarts.ts';
import { describeCopiers } from '../../server/status/probes/copier-watch.ts';
import { modeOf } from '../modes.ts';
import type { PromotionMethod } from './fence.ts';
import type { PromotionPrinter } from './promotion-printer.ts';
import { statusToReport } from './report.ts';

const PRINT_MS = 50;
/** How long "Switch clients" waits for the survey, which names the lock holders to stop first. */
const SURVEY_WAIT_MS = 3_000;

export interface StandbyOnlyFlags extends StandbyOnlyOptions {
  readonly standbyPeers?: unknown;
  readonly destEndpoints?: unknown;
}

/** `promote --standby-only`, which runs in this process and uses only the standby. */
export function fromStandby(
  context: Context,
  flags: StandbyOnlyFlags,
  newPrinter: () => PromotionPrinter,
  signal: AbortSignal,
): PromotionMethod {
  return {
    mayCompleteCopy: false,
    assess: async request => run(await createPromotion(context, request, flags), signal),
    promote: async request => {
      const promotion = await createPromotion(context, request, flags);
      using printer = newPrinter();
      printer.show(promotion.status);
      let surveying: Promise<Clients> | undefined;
      let dueMs: number | undefined;
      let clients: Clients | undefined;
      let copiers: PromotionStatus['copiers'];
      const survey = async (status: PromotionStatus): Promise<Clients> => {
        ({ clients, copiers } = await findClients(context, status, signal));
        return clients;
      };
      const describe = (status: PromotionStatus): PromotionStatus => {
        const { config } = context;
        const isWatch = config.source === 'watch';
        const named = clients && withRestarts(status, promotion, clients, { isWatch });
        const warnings = status.warnings.map(warning => ({
          ...warning,
          text: completeEtcdctl(warning.text, config, false),
        }));
        const described = { ...(named ?? status), warnings, ...(copiers?.length && { copiers }) };
        return withIgnoredOptions(described, request);
      };
      const show = (status: PromotionStatus | undefined): void => {
        if (status?.complete !== undefined) {
          surveying ??= survey(status);
          dueMs ??= performance.now() + SURVEY_WAIT_MS;
          if (clients === undefined && performance.now() < dueMs) return;
        }
        printer.show(status && describe(status));
      };
      const timer = setInterval(() => show(promotion.status), PRINT_MS);
      using _ = { [Symbol.dispose]: () => clearInterval(timer) };
      const status = await run(promotion, signal);
      surveying ??= survey(status);
      await surveying;
      show(status);
      return statusToReport(describe(status), {}, request);
    },
  };
}

/** Falls back on what the service knew. A replica's standby has no leader to ask before its promotion. */
async function findClients(
  context: Context,
  status: PromotionStatus,
  signal: AbortSignal,
): Promise<{ readonly clients: Clients } & Pick<PromotionStatus, 'copiers'>> {
  const { config, logger } = context;
  const { leadsStandby, copiesAllKeys } = modeFacts(config);
  const known = (await clientsFile(context).load())?.clients ?? UNEXAMINED;
  using access = await modeOf(config).openPair(context);
  try {
    if (status.error === undefined && !(leadsStandby && status.dry_run)) {
      const found = await access.use('destination', client => readClients(client, config), signal);
      const reader = new OtherPairsReader(config.checkpointPrefix);
      const pairs = await access.use('destination', client => reader.read(client, []), signal);
      const pair = [BigInt(`0x${status.cluster_id}`), pairs.clusterId];
      return {
        // Only a comparison with the primary could renew these.
        clients: { ...found, rejection: known.rejection, tokenTrial: known.tokenTrial },
        copiers: describeCopiers(pairs, pair, { isStandby: !copiesAllKeys }),
      };
    }
  } catch (error) {
    logger.info({ reason: errorText(error) }, 'could not survey the clients');
  }
  return { clients: known };
}

async function createPromotion(
  context: Context,
  given: PromotionRequest,
  flags: StandbyOnlyFlags,
): Promise<StandalonePromotion> {
  const request = context.config.source === 'zookeeper' ? given : afterLoss(given, 'unwatched');
  if (!request.acceptLoss) {
    const text =
      '--standby-only needs --accept-loss, because the standby cannot tell which writes it lacks';
    throw new SyncerError('CONFIG_INVALID', text);
  }
  return await modeOf(context.config).promotion.fromStandby(context, request, flags);
}

/** An interrupt cancels the promotion or, if it is too late for that, leaves it to be resumed. */
async function run(promotion: StandalonePromotion, signal: AbortSignal): Promise<PromotionStatus> {
  const stopped = new AbortController();
  const interrupt = (): void => {
    const text = 'interrupted before the promotion had finished: run the same command again';
    if (!promotion.cancel()) stopped.abort(new SyncerError('INTERRUPTED', text));
  };
  signal.throwIfAborted();
  signal.addEventListener('abort', interrupt);
  try {
    await promotion.run(stopped.signal);
  } finally {
    signal.removeEventListener('abort', interrupt);
  }
  return required(promotion.status, "the promotion's status");
}
