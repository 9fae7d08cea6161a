import { stringify } from 'yaml';
import { printable } from '../base/util/printable.ts';
import { DERIVED_FILE_COMMENTS } from '../config/config-file.ts';
import { OPTIONS, type OptionName } from '../config/options.ts';
import type { Choice } from './facts.ts';

const HEADER =
  'Written by `etcd-syncer init`. The keys are flag names: see docs/reference/generated/options.md.';
/** Up to 98 characters that end with a word, or one longer word. */
const COMMENT_LINE = /\S.{0,97}(?= |$)|\S+/g;
const ONE_LINE = {
  collectionStyle: 'flow',
  flowCollectionPadding: false,
  lineWidth: 0,
  blockQuote: false,
} as const;

export function configText(choices: readonly Choice[]): string {
  return `${comment(HEADER)}\n${choicesText(choices)}`;
}

/** Formats each choice's reason above its settings. */
export function choicesText(choices: readonly Choice[]): string {
  const paragraphs = choices.map(({ reason, settings }) => {
    const lines = Object.entries(settings).map(
      ([name, value]) => `${OPTIONS[name as OptionName].flag}: ${yamlOf(value)}\n`,
    );
    return comment(reason) + lines.join('');
  });
  return paragraphs.join('\n');
}

export function kitText(choices: readonly Choice[]): string {
  return configText([{ reason: DERIVED_FILE_COMMENTS.kit, settings: {} }, ...choices]);
}

export function isWrittenByInit(text: string): boolean {
  return text.startsWith(comment(HEADER));
}

/** The file is read without types, so a number needs no quotes. */
function yamlOf(value: unknown): string {
  if (/^\d+$/.test(String(value)) && !Array.isArray(value)) return String(value);
  const hasControls = printable(String(value)) !== String(value);
  return hasControls ? JSON.stringify(value) : stringify(value, ONE_LINE).trimEnd();
}

/** A reason may quote a server, whose line break would start a setting. */
function comment(text: string): string {
  return (printable(text).match(COMMENT_LINE) ?? []).map(line => `# ${line}\n`).join('');
}
