import { isIPv6 } from 'node:net';
import { printable } from '../../base/util/printable.ts';
import { CLIENT_PORT } from '../../config/values.ts';
import { type InitFlags, MissingInput, type Question } from '../../init/request.ts';
import { readLine, type Terminal } from '../terminal/confirm.ts';

/** A bucket or a folder, as opposed to a client URL. */
const ARCHIVE = /^(s3:\/\/|file:\/\/|[/.~])/i;

/**
 * Repeats `attempt` with the answer to each question that it raises. Without a terminal, the error
 * is passed on, and names the flag.
 */
export async function withAnswers<T>(
  given: InitFlags,
  attempt: (flags: InitFlags) => Promise<T>,
  terminal: Terminal = { input: process.stdin, output: process.stderr },
): Promise<T> {
  for (let flags = given; ;) {
    try {
      return await attempt(flags);
    } catch (error) {
      if (!(error instanceof MissingInput) || terminal.input.isTTY !== true) throw error;
      const { question } = error;
      const answer = flags[question.answers] === undefined ? await ask(question, terminal) : '';
      if (answer === '') throw error;
      const isArchive = question.kind === 'destination' && ARCHIVE.test(String(answer));
      flags = { ...flags, [isArchive ? 'archive' : question.answers]: answer };
    }
  }
}

async function ask(question: Question, terminal: Terminal): Promise<string | boolean> {
  const text = question.text.split('\n').map(printable).join('\n');
  if (question.kind === 'secret') return await readLine(`${text} `, terminal, false);
  if (question.kind === 'yes-no')
    return /^y(es)?$/i.test((await readLine(`${text} [y/N] `, terminal, true)).trim());
  const typed = (await readLine(`${text} `, terminal, true)).trim();
  if (question.kind === 'text' || ARCHIVE.test(typed)) return typed;
  return (typed.match(/[^\s,]+/g) ?? []).map(withClientPort).join();
}

/** An https URL without a port means 443, as it does in the flags. */
function withClientPort(endpoint: string): string {
  if (isIPv6(endpoint)) return `[${endpoint}]:${CLIENT_PORT}`;
  if (/^https:\/\/|:\d+\/?$/.test(endpoint)) return endpoint;
  return `${endpoint.replace(/\/$/, '')}:${CLIENT_PORT}`;
}
