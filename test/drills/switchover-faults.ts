import type { Step } from '../replica/switchover/fixture.ts';
import { runKill, type Victim } from '../replica/switchover/kills.ts';
import { runRecovery } from '../replica/switchover/recovery.ts';
import { runTakeover } from '../replica/switchover/takeover.ts';
import type { Drill, DrillOptions, Findings } from './findings.ts';

const SIZE = 3;
const STEPS: readonly Step[] = ['adopting', 'fencing', 'claiming', 'promoting', 'rolling-back'];
const VICTIMS: readonly Victim[] = [
  'etcd-syncer',
  "the source's leader",
  "the standby's next leader",
];

/** Each round strikes this much later in the step than the one before. */
const DELAY_STEP_MS = 20;

/** The states between two steps in which a cluster has only some of its virtual members. */
const PARTIAL: readonly { readonly step: Step; readonly virtual: number }[] = [
  { step: 'adopting', virtual: 1 },
  { step: 'adopting', virtual: 2 },
  { step: 'adopting', virtual: 3 },
  { step: 'promoting', virtual: 3 },
  { step: 'promoting', virtual: 1 },
];

export const switchoverKills: Drill = {
  name: 'switchover-kills',
  about: "a SIGKILL of etcd-syncer, or of either side's leader, at each step of a switchover",
  async run(options, findings) {
    for (const round of roundsOf(options)) {
      for (const victim of VICTIMS) {
        for (const step of STEPS) {
          const name = `${victim}, ${round.delayMs} ms into ${step}`;
          await record(findings, name, () => runKill(victim, { ...round, step }));
        }
      }
    }
  },
};

export const switchoverTakeovers: Drill = {
  name: 'switchover-takeovers',
  about: 'the active instance is killed or frozen at each step of a switchover under --ha',
  async run(options, findings) {
    for (const round of roundsOf(options)) {
      for (const signal of ['SIGKILL', 'SIGSTOP'] as const) {
        for (const step of STEPS.filter(each => each !== 'rolling-back')) {
          const name = `${signal} ${round.delayMs} ms into ${step}`;
          await record(findings, name, () => runTakeover(signal, { ...round, step }));
        }
        const unshared = { ...round, step: 'claiming', isShared: false } as const;
        const name = `${signal} ${round.delayMs} ms after claiming is recorded locally`;
        await record(findings, name, () => runTakeover(signal, unshared));
      }
    }
  },
};

export const switchoverRecovery: Drill = {
  name: 'switchover-recovery',
  about: 'recovery by hand after etcd-syncer is lost at each step of a switchover',
  async run(options, findings) {
    for (const round of roundsOf(options)) {
      for (const state of [...STEPS.map(step => ({ step })), ...PARTIAL]) {
        const detail = 'virtual' in state ? ` with ${state.virtual} virtual` : '';
        const name = `${round.delayMs} ms into ${state.step}${detail}`;
        await record(findings, name, () => runRecovery({ ...round, ...state }));
      }
    }
  },
};

/** Both clusters run the source's release, because a switchover needs one minor version. */
function roundsOf({ source: programs, rounds }: DrillOptions) {
  const setup = { programs, sourceSize: SIZE, size: SIZE };
  return Array.from({ length: rounds }, (_, i) => ({ ...setup, delayMs: i * DELAY_STEP_MS }));
}

/** A run throws if one of its assertions fails. */
async function record(findings: Findings, name: string, run: () => Promise<string>): Promise<void> {
  await findings.part(name, async () => findings.check(name, true, await run()));
}
