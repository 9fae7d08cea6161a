import { isIP } from 'node:net';

/**
 * True if a Host header has a name that is not this server's. The owner of a web page can point its
 * name at 127.0.0.1 (DNS rebinding), and a browser then lets the page read a loopback port. An IP
 * address or `localhost` cannot be used in that way.
 *
 * @param ownUrls those under which the server is configured to be reached
 */
export function isForeignHost(header: string | undefined, ownUrls: readonly string[]): boolean {
  if (header === undefined) return false;
  const name = hostnameOf(`http://${header}`);
  if (name === undefined) return true;
  const isAddress = isIP(name.replace(/^\[|\]$/g, '')) !== 0;
  return !(isAddress || name === 'localhost' || ownUrls.some(url => hostnameOf(url) === name));
}

function hostnameOf(url: string): string | undefined {
  return URL.parse(url)?.hostname;
}
