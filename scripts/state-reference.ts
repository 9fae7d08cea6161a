import { alternativesTo, type Row, type StepRows } from '../src/base/errors/state-table.ts';
import { COMMAND_FORMS, type CommandForm } from '../src/base/model/commands.ts';
import { required } from '../src/base/util/required.ts';
import * as mirror from '../src/mirror/guards/state-table.ts';
import * as replica from '../src/replica/core/state-table.ts';

export const STATE_TABLES: Readonly<Record<string, Readonly<Record<string, Row>>>> = {
  'Mirror mode': mirror.STATES,
  'Roles of an instance in mirror mode': mirror.ROLES,
  'Conditions of an instance in mirror mode': mirror.CONDITIONS,
  'Replica mode': replica.STATES,
  'Conditions of an instance in replica mode': replica.CONDITIONS,
};

export const ALL_FORMS: readonly CommandForm[] = Object.values(COMMAND_FORMS).flatMap(forms =>
  typeof forms === 'string' ? [] : forms,
);

const INTRO = `Generated from the tables by which the program admits commands, \`src/mirror/guards/state-table.ts\` and \`src/replica/core/state-table.ts\`.

A command that the state allows still checks the clusters, and the role or condition of the instance that receives it can refuse it too. \`run\`, \`adopt\`, \`bootstrap\`, \`reset\` and \`leave --release-standby\` need a stopped service. \`release\`, \`undo\` and \`promote --confirm-primary\` need no service, and find the state at the clusters themselves. A command that a mode's first state does not list belongs to the other mode. \`bootstrap --snapshot\` is admitted like \`bootstrap --from-source\`, and \`rehearse --end\` like \`promote --undo\`, except that it refuses a real promotion. A [repeated command](../api.md#repeating-a-command) that finds its goal reached succeeds without asking for admission, and one that finds its own operation in progress follows it.
`;

const STEPS_INTRO =
  'These are the values of `promotion.step` in the status, for a promotion or a rehearsal of a replicating standby. The steps of the other operations are in the names of their states.\n';

export function stateReference(): string {
  const tables = Object.entries(STATE_TABLES).flatMap(([title, rows]) => [
    `## ${title}\n`,
    ...describeRows(rows).map(([names, text]) => `### ${names}\n\n${text}`),
  ]);
  const others = Object.entries(COMMAND_FORMS).flatMap(([name, text]): Named[] =>
    typeof text === 'string' ? [[name, text]] : [],
  );
  return [
    '# States and commands\n',
    INTRO,
    '## In every state\n',
    tableOf(others),
    '## The steps of a promotion\n',
    STEPS_INTRO,
    stepTable('mirror', mirror.PROMOTION_STEPS),
    stepTable('replica', replica.PROMOTION_STEPS),
    ...tables,
  ].join('\n');
}

function stepTable(mode: string, steps: StepRows<string, string>): string {
  const cells = Object.entries(steps).map(
    ([step, states]): Named => [step, states.map(name => `\`${name}\``).join(' or ')],
  );
  return tableOf(cells, `Step in ${mode} mode | State`);
}

type Named = readonly [name: string, text: string];

/** A mode's first state is shown in full, and each other one as its differences from that. */
function describeRows(rows: Readonly<Record<string, Row>>): Named[] {
  const entries = Object.entries(rows);
  const [baseName, base] = required(entries[0], 'a first row');
  const usual = new Map(rows === mirror.STATES || rows === replica.STATES ? cellsOf(base) : []);
  const describe = (row: Row): string => {
    const all = cellsOf(row);
    const shown = all.filter(([form, text]) => row === base || usual.get(form) !== text);
    const rest =
      shown.length < all.length
        ? ` Commands that are not listed act as in [\`${baseName}\`](#${baseName}).`
        : '';
    return `Here, ${row.reason}.${rest}\n\n${tableOf(shown)}`.replace(/[{}]/g, '');
  };
  return groupNames(entries.map(([name, row]) => [name, describe(row)]));
}

function cellsOf(row: Row): Named[] {
  return ALL_FORMS.flatMap((form): Named[] => {
    const cell = row[form];
    if (typeof cell !== 'object') return cell === undefined ? [] : [[form, cell]];
    const instead = alternativesTo(cell, row).map(each => `\`${row.names?.[each] ?? each}\``);
    const advice = instead.length > 0 ? `. Instead: ${instead.join(', ')}` : '';
    return [
      [form, `refused with \`${cell.code}\`${cell.reason ? `: ${cell.reason}` : ''}${advice}`],
    ];
  });
}

function tableOf(cells: readonly Named[], heading = 'Command | What happens'): string {
  const rows = groupNames(cells).map(([names, text]) => `| ${names} | ${text} |\n`);
  return `| ${heading} |\n|---|---|\n${rows.join('')}`;
}

/** Joins the names that have the same text. */
function groupNames(entries: readonly Named[]): Named[] {
  const groups = new Map<string, string[]>();
  for (const [name, text] of entries)
    groups.set(text, [...(groups.get(text) ?? []), `\`${name}\``]);
  return [...groups].map(([text, names]) => [names.join(', '), text]);
}
