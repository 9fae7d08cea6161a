#!/usr/bin/env node
import { setMaxListeners } from 'node:events';
import { fileURLToPath } from 'node:url';
import { Command, CommanderError } from 'commander';
import { ERROR_CODES } from '../base/errors/error-codes.ts';
import { toSyncerError } from '../base/errors/errors.ts';
import { resolver } from '../base/net/lookup.ts';
import { printable } from '../base/util/printable.ts';
import { VERSION } from '../base/version.ts';
import { addCommands, groupCommands } from './commands.ts';
import { asksForJson, normalizeArgs } from './options/normalize-args.ts';
import { printJsonError } from './terminal/json.ts';
import { columnsOf, print, printGeneral, reflow, verbatim } from './terminal/print.ts';
import { showProgress } from './terminal/progress.ts';
import { citeManualIn, runnable } from './terminal/runnable.ts';

/*
 * The program's entry point. Each command parses its options, calls into the other folders, and
 * prints the result.
 */

/** Commander allows only one short flag for an option. */
const VERSION_FLAGS: readonly string[] = ['-v', '-V', '--version'];

const EXIT_USAGE = 2;
const EXIT_FAILED = 3;
/** How long a finished command waits for its connections to close. */
const LINGER_MS = 3_000;
/** Clients wait for `promote` and for a restarting gateway, whose connections to a lost site never close. */
const URGENT_LINGER_MS = 50;

// As in package.json, which only npm enforces.
if (Number.parseInt(process.versions.node, 10) < 26) {
  process.stderr.write(
    `etcd-syncer needs Node.js 26 or newer, but is running on ${process.versions.node} (${process.execPath})\n`,
  );
  process.exit(EXIT_USAGE);
}

// Users cannot act on deprecation warnings.
process.noDeprecation = true;
// Concurrent requests each add a listener to a shared abort signal, and up to 64 of one kind can be in flight.
setMaxListeners(256);

const program = new Command('etcd-syncer')
  .description(
    'A standby for etcd: joins the primary as a raft learner and replays its log on another cluster.',
  )
  .version(VERSION)
  .configureOutput({
    getOutHelpWidth: () => columnsOf(process.stdout) ?? 80,
    writeOut: text => printGeneral(process.stdout, reflow(text, process.stdout)),
    writeErr: text => printGeneral(process.stderr, text),
  })
  .exitOverride()
  .showSuggestionAfterError();
const [, , first = ''] = process.argv;
if (VERSION_FLAGS.includes(first)) {
  process.stdout.write(`${VERSION}\n`);
  process.exit();
}
// Every package, and the container image, has docs/ beside dist/.
citeManualIn(fileURLToPath(new URL('../../docs/', import.meta.url)));
// A sub-command inherits exitOverride() when it is added, so commands are loaded after that call.
await addCommands(program, process.argv.slice(2));
groupCommands(program);

// A reader that closes the pipe early (`| head`) is not an error, and does not change the exit
// code.
process.stdout.on('error', (error: NodeJS.ErrnoException) => {
  if (error.code === 'EPIPE') process.exit();
  process.stderr.write(`etcd-syncer: could not write to standard output: ${error.message}\n`);
  process.exit(EXIT_FAILED);
});
// A failure to write log lines must not stop the command.
process.stderr.on('error', () => undefined);

try {
  // The service logs its progress instead.
  using _ = first === 'run' ? undefined : showProgress(process.stderr, process.stdout);
  await program.parseAsync(normalizeArgs(program, process.argv.slice(2)), { from: 'user' });
} catch (error) {
  process.exitCode = reportError(error);
}
resolver.cancel();
// gRPC cannot cancel a TLS handshake, so one with a frozen member would keep the process alive.
setInterval(
  () => {
    if (process.stdout.writableLength + process.stderr.writableLength === 0) process.exit();
  },
  first === 'promote' || first === 'gateway' ? URGENT_LINGER_MS : LINGER_MS,
).unref();

/** Prints the error and returns the exit code. */
function reportError(error: unknown): number {
  const isJson = asksForJson(process.argv.slice(2));
  if (error instanceof CommanderError) {
    if (error.exitCode === 0) return 0;
    // Commander has written the message to standard error.
    const message = error.message.replace(/^error: /, '');
    if (isJson) printJsonError({ code: 'CONFIG_INVALID', message });
    return EXIT_USAGE;
  }
  const failure = toSyncerError(error);
  const message = runnable(failure.message).split('\n').map(printable).join('\n');
  if (isJson) printJsonError({ code: failure.code, message, ...failure.result });
  print(process.stderr, [
    `${failure.code}: ${message}`,
    verbatim(`See: etcd-syncer explain ${failure.code}`),
  ]);
  return ERROR_CODES[failure.code].isUsage === true ? EXIT_USAGE : EXIT_FAILED;
}
