import { readFileSync } from 'node:fs';
import { posix } from 'node:path';
import type { Command } from 'commander';
import { describeActions, describeEffects, ENDPOINTS_LEGEND } from '../base/errors/error-advice.ts';
import { ERROR_CODES, type ErrorCode } from '../base/errors/error-codes.ts';
import { SyncerError } from '../base/errors/errors.ts';
import { describeConfigurations } from '../base/model/configuration.ts';
import { closestNames, normalizeName } from '../base/util/closest.ts';
import { acceptOptions } from './options/command-options.ts';
import { item, printGeneral, reflow, type Text } from './terminal/print.ts';
import { withManualPaths } from './terminal/runnable.ts';

/** The npm package and the container image both ship docs/ beside dist/. */
const RUNBOOKS = new URL('../../docs/runbooks.md', import.meta.url);
const BULLET = '  - ';

export function explainCommand(parent: Command): void {
  acceptOptions(parent.command('explain'))
    .argument(
      '[code]',
      'an error code such as SEAT_MISSING, or an alert such as EtcdSyncerDown; without it, all codes are listed',
    )
    .action((name: string | undefined) => {
      printGeneral(process.stdout, name === undefined ? listCodes() : explain(name));
    });
}

function listCodes(): Text {
  const width = Math.max(...Object.keys(ERROR_CODES).map(code => code.length));
  return Object.entries(ERROR_CODES).map(([code, { what }]) => item(code.padEnd(width + 2), what));
}

/** Describes an error code or an alert. Throws CONFIG_INVALID for an unknown name, with similar names if there are any. */
export function explain(name: string): Text {
  const matchesName = (known: string): boolean => normalizeName(known) === normalizeName(name);
  const codes = Object.keys(ERROR_CODES) as ErrorCode[];
  const code = codes.find(matchesName);
  if (code !== undefined) {
    const description = ERROR_CODES[code];
    const { what, why, appliesTo } = description;
    const actions = withManualPaths(describeActions(description));
    const [action, ...variants] = actions.split(`\n${BULLET}`);
    return [
      code,
      '',
      `What happened: ${what}`,
      `Applies to: ${describeConfigurations(appliesTo)}`,
      withManualPaths(`Why: ${why}`),
      `What to do:${action}`,
      ...variants.map(variant => item(BULLET, variant)),
      ...(/=(SOURCE|DESTINATION)\b/.test(actions) ? [ENDPOINTS_LEGEND] : []),
      ...describeEffects(description).map(withManualPaths),
    ];
  }
  const runbooks = readRunbooks();
  const alert = [...runbooks.keys()].find(matchesName);
  if (alert !== undefined) {
    const runbook = spellOutLinks(runbooks.get(alert) ?? '');
    const text = `${alert} (alert)\n\n${runbook}\n\nSee docs/runbooks.md#${alert.toLowerCase()}\n`;
    return reflow(withManualPaths(text), process.stdout);
  }
  const similar = closestNames(name, [...codes, ...runbooks.keys()]);
  const advice =
    similar.length === 0
      ? '`etcd-syncer explain` lists all codes'
      : `did you mean ${similar.join(' or ')}?`;
  throw new SyncerError('CONFIG_INVALID', `unknown error code or alert ${name}; ${advice}`);
}

/** Turns the runbooks' Markdown links into text, with paths as other messages cite them. */
function spellOutLinks(text: string): string {
  return text.replaceAll(/\[([^\]]+)\]\(([^)\s]+)\)/g, (_, label: string, target: string) => {
    if (target.startsWith('#')) return `${label} (docs/runbooks.md${target})`;
    return `${label} (${URL.canParse(target) ? target : posix.join('docs', target)})`;
  });
}

/** Returns the runbook of each alert, by the alert's name. */
function readRunbooks(): ReadonlyMap<string, string> {
  // An HTML anchor before a heading keeps the links to an alert's earlier name working.
  const sections = readFileSync(RUNBOOKS, 'utf8').split(/^(?:<a id=.*\n+)?## /m);
  return new Map(
    sections.flatMap(section => {
      const [, alert, text = ''] = /^(EtcdSyncer\w+)\n(.*)/s.exec(section) ?? [];
      return alert === undefined ? [] : [[alert, text.trim()] as const];
    }),
  );
}
