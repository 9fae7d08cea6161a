import { describe, expect, test } from 'vitest';
import type { ModeName } from '../../../src/base/model/configuration.ts';
import type { AssessedStatus, Status } from '../../../src/server/status/status.ts';
import { formatStatus } from '../../../src/server/status/text/status-text.ts';
import { formatSummary } from '../../../src/server/status/text/summary-text.ts';
import { type RecordedState, recorded } from './recorded-states.ts';

/* The output of `status --verbose`. After a change, run this file with --update, and review the diff. */

function assessed(
  mode: ModeName,
  state: RecordedState,
  change: Partial<Status> = {},
): AssessedStatus {
  return recorded(mode, state, () => change).status;
}

describe.each(['mirror', 'replica'] as const)('in %s mode', mode => {
  test.each(['healthy', 'source-down', 'promoted'] as const)('the output when %s', async state => {
    const text = formatStatus(assessed(mode, state), { columns: 100 });
    await expect(`${text}\n`).toMatchFileSnapshot(`../../../testdata/status/${mode}-${state}.txt`);
  });

  test.each<[RecordedState, RegExp, Partial<Status>?]>([
    ['healthy', /the mistake/gi, { config_error: 'the mistake' }],
    ['source-down', /responding/g],
    ['source-down', /arriving/g],
    ['promoted', /responding/g],
    ['promoted', /may lack|are lost/g],
    ['promoted', /disk full/g, { old_source: { state: 'writable', save_error: 'disk full' } }],
  ])('when %s, %s is said once', (state, fact, change) => {
    expect(formatSummary(assessed(mode, state, change)).match(fact)).toHaveLength(1);
  });

  test("only a mirror's standby has a leader while the primary is down", () => {
    const { members = [] } = assessed(mode, 'source-down').overview?.destination ?? {};
    expect(members.some(({ role }) => role === 'leader')).toBe(mode === 'mirror');
  });

  test('the code of a dead old primary is only in the JSON', () => {
    const status = assessed(mode, 'promoted');
    expect(status.overview?.verdict?.code).toBe('OLD_SOURCE_WRITABLE');
    expect(formatStatus(status)).not.toContain('OLD_SOURCE_WRITABLE');
  });

  test('the accepted loss is shown, but is no warning once the old primary is fenced', () => {
    const status = assessed(mode, 'promoted', { old_source: { state: 'fenced', seconds: 1 } });
    expect(status.verdict?.state).toBe('good');
    expect(status.overview?.standby_data.detail).toContain('may lack later ones');
  });
});
