import { toSyncerError } from '../../base/errors/errors.ts';
import type { Member } from '../../base/model/changes.ts';
import type { TlsSource } from '../../base/tls/tls.ts';
import { pause } from '../../base/util/pause.ts';
import type { RunContext } from '../../config/context.ts';
import { switchoverAdvertiseUrls } from '../../config/own-urls.ts';
import { EntryType } from '../../etcd/wire/types.ts';
import { requestId } from '../../learner/membership/request-id.ts';
import { fetchMembers } from '../../transport/discovery.ts';
import type { PeerHttp } from '../../transport/peer-http.ts';
import { MemberClients } from '../virtual-members/member-clients.ts';
import { RunningCluster, TIMEOUT_MS } from '../virtual-members/running-cluster.ts';
import { learnerIn } from '../member-lists/learner-mark.ts';
import { isOwn, ledBy } from '../member-lists/own-members.ts';
import { encodeRemoval } from '../core/leadership-transfer.ts';
import { PeerPorts } from '../peer/peer-ports.ts';
import type { SwitchoverPlan } from '../records/switchover-record.ts';
import { collectResults } from '../standby-only/survey.ts';
import { Fencer } from '../switchover/fencer.ts';

const POLL_MS = 100;

/** The old source in a failback, which also has a learner to lose. */
export class OldSource extends RunningCluster {
  readonly #context: RunContext;
  readonly #plan: SwitchoverPlan;
  readonly #http: PeerHttp;
  readonly #tls: TlsSource;

  /** @param http for the old source's peer ports, like `tls` */
  constructor(context: RunContext, plan: SwitchoverPlan, http: PeerHttp, tls: TlsSource) {
    const { source: cluster, termLimit } = plan;
    super('the old primary', context, { cluster, termLimit, http, peerTls: tls, isSource: true });
    this.#context = context;
    this.#plan = plan;
    this.#http = http;
    this.#tls = tls;
  }

  /** True if every member responds, and lists none of the plan's virtual members. */
  async isUntouched(): Promise<boolean> {
    const { clusterId, real, virtual } = this.#plan.source;
    const ports = new PeerPorts(this.#http, clusterId, this.#context.logger);
    const { values, errors } = await collectResults(real.map(member => ports.listAt(member)));
    return (
      errors.length === 0 && !values.flat().some(({ id }) => virtual.some(own => own.id === id))
    );
  }

  /**
   * True if the plan's virtual members show a seeding, so that this failback was completed long ago, or
   * by another instance. Waits until a member responds.
   */
  async isSeeded(signal: AbortSignal): Promise<boolean> {
    const { clusterId, real, virtual } = this.#plan.source;
    const ports = new PeerPorts(this.#http, clusterId, this.#context.logger);
    const isPlanned = ({ id }: Member): boolean => virtual.some(own => own.id === id);
    this.waitingFor = () => 'a member of the old primary to respond';
    for (; ; await pause(POLL_MS, signal)) {
      const { values, errors } = await collectResults(real.map(member => ports.listAt(member)));
      const isReplaced = errors.some(each => toSyncerError(each).code === 'PEER_CLUSTER_MISMATCH');
      if (values.length > 0 || isReplaced)
        return values.some(members => learnerIn(members.filter(isPlanned)) !== undefined);
    }
  }

  /** Does everything that needs a leader, and checks that the members can reach their next one. */
  async adopt(signal: AbortSignal): Promise<void> {
    const { source: cluster } = this.#plan;
    const [http, tls] = [this.#http, this.#tls];
    await this.addVirtualMembers(signal);
    await this.within(
      () => "the old primary to remove etcd-syncer's learner",
      signal,
      until => this.#replaceLearner(until),
    );
    // Under --ha, another instance may have planned the first one (leftovers.ts).
    const own = cluster.virtual.find(member =>
      isOwn(member, switchoverAdvertiseUrls(this.#context.config)),
    );
    const fencer = new Fencer(this.#context, {
      cluster: ledBy(cluster, own ?? cluster.virtual[0]),
      http,
      tls,
    });
    this.waitingFor = () => "the old primary's members to connect to the virtual members";
    await fencer.connect(TIMEOUT_MS, signal).finally(() => fencer.stop());
    const options = { members: cluster.real, http, peerTls: tls, isSource: true };
    await this.logIn(() => MemberClients.open(this.#context, options), signal);
  }

  /** Names the virtual members and removes the learner, as the claim of a switchover does. */
  async #replaceLearner(signal: AbortSignal): Promise<void> {
    const { real, virtual, learner } = this.#plan.source;
    await this.adopter.proposeNames();
    for (const member of real) {
      for (;;) {
        const { members } = await fetchMembers(this.#http, await this.#http.urlOf(member));
        if (!members.some(each => each.id === learner.id)) break;
        const data = encodeRemoval(learner.id, requestId(virtual[0].id));
        const removal = { type: EntryType.ConfChange, term: 0, index: 0, data };
        await this.adopter.propose(member, [removal]);
        await pause(POLL_MS, signal);
      }
    }
  }
}
