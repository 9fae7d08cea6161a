import { APP_PREFIX } from '../world/setup.ts';

/** The beginning of every key, and the form of every value, that `Names` gives out. */
const CLIENT_DATA = new RegExp(`\\b${APP_PREFIX}[ -~]{0,20}|<\\d+>`);

/** Returns a client's key or value in a text, if there is one. */
export function findClearText(text: string): string | undefined {
  return CLIENT_DATA.exec(text)?.[0];
}
