import { readFileSync } from 'node:fs';
import type { Place } from './application.ts';

const CLIENTS = readFileSync(new URL('../../../docs/2-set-up/clients.md', import.meta.url), 'utf8');

/** The first code block in a section of docs/2-set-up/clients.md. */
export function settingsOf(heading: string): string {
  const section = CLIENTS.split(/^##+ /m).find(text => text.startsWith(`${heading}\n`));
  const block = /^```\w*\n(.*?)\n```$/ms.exec(section ?? '')?.[1];
  if (block === undefined)
    throw new Error(`docs/2-set-up/clients.md has no settings for ${heading}`);
  return block;
}

/** Those settings, with a client's own address and files in place of the examples. */
export function settingsAt(
  { cities, host, route }: Place,
  heading: string,
  credentials: string = cities.pki.application,
): string {
  return settingsOf(heading)
    .replaceAll('etcd.example.com:23790', cities.addressOf(host, route))
    .replaceAll('/etc/shop', credentials);
}
