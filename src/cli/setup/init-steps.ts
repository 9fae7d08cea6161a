import { basename, dirname, join } from 'node:path';
import type { Finding } from '../../base/errors/finding.ts';
import { shellQuote } from '../../base/util/shell-quote.ts';
import type { Config } from '../../config/options.ts';
import { stepCommand } from '../../config/suggestions.ts';
import { installedUnitOf, unitOf } from '../../config/systemd.ts';
import type { Destination, Promotion } from '../../init/facts.ts';
import type { Kit } from '../../init/kit-files.ts';
import { KIT_CONFIG } from '../../init/kit-plan.ts';
import { modeOf } from '../modes.ts';
import { item, type Line } from '../terminal/print.ts';
import { details } from '../terminal/verbose.ts';

/* The numbered steps with which `init` ends. They follow docs/2-set-up/standby.md. */

/** Instructions, and their indented commands or details. */
export type Step = readonly string[];

export const LAST_STEP: Step = [
  'Load the alerts, and rehearse a failover: see docs/2-set-up/standby.md.',
];

export function numbered(steps: readonly Step[]): Line[] {
  return steps
    .filter(step => step.length > 0)
    .flatMap(([first = '', ...rest], i) => [
      item(`${i + 1}. `, first),
      ...rest.map(line => (line.startsWith(' ') ? `   ${line}` : item('   ', line))),
    ]);
}

/** Returns the step that starts the service, after any that must precede it. */
export function startSteps(
  findings: readonly Finding[],
  { mode, dataDir }: Config,
  dest: Destination | undefined,
  out: string,
): Step[] {
  const errors = findings.filter(({ state }) => state === 'error');
  const command = (name: string): string => stepCommand(name, out);
  const condition = findings.some(({ code }) => code === 'SEAT_PROMOTED')
    ? ", but only if the manager named above does not control the primary's members"
    : '';
  const unit = installedUnitOf(out);
  const start = [
    `Start etcd-syncer${condition}:`,
    unit ? `  systemctl enable --now ${unit}` : command('run'),
  ];
  if (errors.length === 0) return [start];
  if (errors.some(({ code }) => code === 'SOURCE_CLUSTER_MISMATCH'))
    return [
      [
        "The data directory is another pair's. Set another data-dir in the file. Only if that pair has ended, empty it instead, and check again:",
        `  etcd-syncer reset --data-dir=${shellQuote(dataDir.path)}`,
        command('preflight'),
      ],
      start,
    ];
  const isUsed = dest?.contents?.wasWritten === true && dest.promotion === undefined;
  if (isUsed && 'adopt' in modeOf({ mode }).commands)
    return [
      [
        "Stop the standby's clients, and replace its data. This saves it, and asks first:",
        command(`adopt --overwrite=${dest.clusterId.toString(16)} --force`),
      ],
      start,
    ];
  return [
    ['Fix the errors, editing the file if needed, and check again:', command('preflight')],
    start,
  ];
}

export function failbackStep({ primary }: Promotion, out: string): Step {
  const roles =
    primary === undefined
      ? "The clusters' records do not show which one is the primary."
      : `The cluster at --${primary}-endpoints has been promoted, and is the primary now.`;
  return [
    `${roles} Leave the endpoints as they are. This says how to get a standby again:`,
    stepCommand('status', out),
  ];
}

export function kitStep({ folder, isBoundToHost }: Kit, out: string): Step {
  const unit = unitOf(out, 'etcd-syncer-kit');
  const config = shellQuote(join(unit ? folder : basename(folder), KIT_CONFIG));
  const caveat = isBoundToHost
    ? ' There, replace its *-peer.crt and *-peer.key with a peer certificate that is valid for that host.'
    : '';
  return [
    `Copy the emergency kit, ${folder}, to a host at each site, and test it there.${caveat}`,
    ...details(
      `  scp -rp ${shellQuote(folder)} HOST:${unit ? `${dirname(folder)}/` : ''}`,
      `  ssh HOST etcd-syncer status --config=${config}`,
      ...(unit ? [`  ssh HOST systemctl enable --now ${unit}.timer`] : []),
    ),
  ];
}
