import type { Drill, Findings } from '../findings.ts';
import { type Control, runControl } from './control.ts';
import type { Deployed, Recovery } from './fleet.ts';
import { GROUPS, type Group } from './groups.ts';
import { sharesProxyToken } from './grpc-proxy.ts';
import { type PairResult, runPair } from './pair.ts';
import { missingTools, Programs } from './programs.ts';
import type { Setting } from './run.ts';

/** See README.md. */
export const applications: Drill = {
  name: 'applications',
  about: 'registries, CoreDNS, Vault and Patroni behind gateways, through the loss of a site',
  missingTools,
  async run(options, findings) {
    await using programs = new Programs(options.source);
    await programs.build();
    for (const group of GROUPS) await runGroup({ group, programs, options }, findings);
  },
};

/** The three runs mostly wait, so they run at the same time. */
async function runGroup(shared: Omit<Setting, 'log'>, findings: Findings): Promise<void> {
  const startedMs = performance.now();
  const settingOf = (name: string): Setting => ({
    ...shared,
    log: text =>
      console.error(`[${name}, ${Math.round((performance.now() - startedMs) / 1_000)} s] ${text}`),
  });
  const controlName = `${shared.group.name}-control`;
  let control: Control | undefined;
  const controlPart = findings.part(controlName, async () => {
    control = await runControl(settingOf(controlName));
    reportTimes(findings, controlName, control.recovery);
    findings.figure(`${controlName}: providers that stayed`, listed(control.survivors));
  });
  const pairPart = (name: string, acceptsMode: boolean): Promise<void> =>
    findings.part(name, async () => {
      const result: PairResult = { stages: [] };
      try {
        await runPair(settingOf(name), acceptsMode, result);
      } finally {
        await controlPart;
        report(findings, name, result);
        if (acceptsMode) compareWithControl(findings, name, shared.group, result, control);
      }
    });
  await Promise.all([
    controlPart,
    pairPart(`${shared.group.name}-chosen`, true),
    pairPart(`${shared.group.name}-other`, false),
  ]);
}

function report(findings: Findings, run: string, result: PairResult): void {
  if (result.mode !== undefined) findings.figure(`${run}: mode`, result.mode);
  for (const { name, recovery, dropped, predicted } of result.stages) {
    const title = `${run}: ${name}`;
    const restarted = restartsIn(recovery);
    const isPredicted = ({ application, route }: Deployed): boolean =>
      predicted.some(
        kind =>
          application.restartKinds.includes(kind) ||
          (kind === 'proxies' && route.endsWith('proxy')),
      );
    if (name === 'failover') reportTimes(findings, title, recovery);
    if (restarted.length > 0) findings.figure(`${title}: restarted`, listed(namesOf(restarted)));
    if (dropped.length > 0) findings.figure(`${title}: providers with a gap`, listed(dropped));
    findings.none(
      `${title}: restarts that status did not predict`,
      namesOf(restarted.filter(each => !isPredicted(each))),
    );
  }
  if (result.putAtOldPrimary !== undefined)
    findings.none(`${run}: keys put at the old primary`, result.putAtOldPrimary);
}

/** Only the failover has an outage, so the control excuses nothing in the other stages. */
function compareWithControl(
  findings: Findings,
  run: string,
  { hasAuth }: Group,
  { stages }: PairResult,
  control: Control | undefined,
): void {
  for (const { name, recovery, dropped } of stages) {
    const baseline = name === 'failover' ? control : undefined;
    const tokensBreak = hasAuth && (name === 'failover' || name === 'way back');
    const unavoidable = tokensBreak ? [...recovery.keys()].filter(sharesProxyToken) : [];
    const excused = namesOf([...restartsIn(baseline?.recovery ?? new Map()), ...unavoidable]);
    findings.none(
      `${run}: ${name}: restarts that one cluster does not need`,
      namesOf(restartsIn(recovery)).filter(client => !excused.includes(client)),
    );
    findings.none(
      `${run}: ${name}: providers that one cluster keeps`,
      dropped.filter(provider => !baseline?.dropped.includes(provider)),
    );
  }
}

function reportTimes(findings: Findings, title: string, recovery: Recovery): void {
  for (const [{ name }, seconds] of recovery)
    findings.figure(
      `${title}: ${name} works after`,
      seconds === 'restart' ? 'a restart' : `${seconds.toFixed(1)} s`,
    );
}

function restartsIn(recovery: Recovery): Deployed[] {
  return [...recovery.keys()].filter(client => recovery.get(client) === 'restart');
}

function namesOf(clients: readonly Deployed[]): string[] {
  return clients.map(({ name }) => name);
}

function listed(names: readonly string[]): string {
  return names.join(', ') || 'none';
}
