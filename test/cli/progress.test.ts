import { expect, test, vi } from 'vitest';
import type { Logger } from '../../src/base/logger.ts';
import { startBackgroundTask, startTask } from '../../src/base/tasks.ts';
import { logProgress, ServiceTasks, showProgress } from '../../src/cli/terminal/progress.ts';
import { useFakeClock } from '../kit/clock.ts';

// This gives the file a process of its own, without other tests' tasks.
vi.mock('../../src/base/tasks.ts', async original => await original());

const UPLOAD = {
  step: 'sending a snapshot to a member',
  detail: '3 of 10, 7 s left',
  seconds: 3,
  done: 3,
  total: 10,
  seconds_left: 7,
};

/** Two streams that lead to one place, and the lines that are visible there. */
function open(isTTY: boolean, columns = 80) {
  useFakeClock();
  let text = '';
  const write = (more: string): void => {
    text += more.replaceAll('\u001b[K', '');
  };
  const [stderr, stdout] = [
    { isTTY, columns, write },
    { isTTY, write },
  ];
  const after = (seconds: number) => {
    vi.advanceTimersByTime(seconds * 1_000);
    return text.split('\n').map(line => line.split('\r').at(-1));
  };
  return { stderr, stdout, after, ...showProgress(stderr, stdout) };
}

test('a pipe gets a line after five seconds, and then every ten', () => {
  using output = open(false);
  using _ = startTask('hashing');
  expect(output.after(4)).toEqual(['']);
  expect(output.after(20)).toEqual(['hashing: 5.0 s so far', 'hashing: 15.0 s so far', '']);
});

test('a line that is due between two counted tasks waits for the figures of the second', () => {
  using output = open(false);
  using _ = startTask('checking');
  using service = new ServiceTasks();
  service.update({ tasks: [UPLOAD] });
  output.after(4);
  service.update({});
  expect(output.after(2)).toEqual(['']);
  service.update({ tasks: [UPLOAD] });
  expect(output.after(1)).toEqual([`${UPLOAD.step}: ${UPLOAD.detail}`, '']);
  service.update({});
  expect(output.after(10)).toContain('checking: 17.0 s so far');
});

test('short tasks do not hide the long step that they belong to', () => {
  using output = open(false);
  using _ = startTask('checking');
  using service = new ServiceTasks();
  service.update({ tasks: [{ step: 'hashing', detail: '', seconds: 2 }] });
  expect(output.after(5)).toEqual(['checking: 5.0 s so far', '']);
});

test('the bar gives way to other output, and to a question', () => {
  using output = open(true);
  {
    using _ = startTask('hashing');
    expect(output.after(1)).toEqual(['  hashing: 1.0 s so far']);
    output.stdout.write('a result\n');
    output.stderr.write('Continue? \u001b[K');
    expect(output.after(1)).toEqual(['a result', 'Continue? ']);
    output.stderr.write('yes\n');
    expect(output.after(1)).toEqual(['a result', 'Continue? yes', '  hashing: 3.0 s so far']);
  }
  expect(output.after(1)).toEqual(['a result', 'Continue? yes', '']);
});

test("a service's figures come before a wait, and survive a narrow terminal", () => {
  using output = open(true, 50);
  using _ = startTask('waiting');
  using service = new ServiceTasks();
  service.update({ tasks: [UPLOAD, { step: 'hashing', detail: '', seconds: 1 }] });
  expect(output.after(1)).toEqual(['[###-------] sending a snapsh…: 3 of 10, 7 s left']);
  service.update(undefined);
  expect(output.after(1)).toEqual(['  waiting: 2.0 s so far']);
});

test.each([true, false])("a service's text is escaped (terminal: %s)", isTTY => {
  using output = open(isTTY);
  using service = new ServiceTasks();
  service.update({ tasks: [{ ...UPLOAD, step: '\u001b[2J' }] });
  const [line] = output.after(5);
  expect(line).toContain(UPLOAD.detail);
  expect(line).not.toContain('\u001b');
});

test('the service logs long work, unless it is routine', () => {
  useFakeClock();
  const info = vi.fn();
  using _log = logProgress({ info } as unknown as Logger);
  using _routine = startBackgroundTask('checking keys');
  vi.advanceTimersByTime(60_000);
  using _ = startTask('hashing');
  vi.advanceTimersByTime(14_000);
  expect(info.mock.calls).toEqual([[{}, 'hashing: 5.0 s so far']]);
});
