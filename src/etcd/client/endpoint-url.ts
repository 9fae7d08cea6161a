/** Normalizes an endpoint to a URL. The scheme defaults to http. */
export function urlOf(endpoint: string): string {
  const { host, protocol } = addressOf(endpoint);
  return `${protocol}://${host}`;
}

export function addressOf(endpoint: string): { readonly host: string; readonly protocol: string } {
  const [, protocol = 'http', host = endpoint] = /^(https?):\/\/([^/]+)\/?$/.exec(endpoint) ?? [];
  return { host, protocol };
}

/** True if the lists have an endpoint in common. */
export function overlap(some: readonly string[], others: readonly string[]): boolean {
  return some.some(url => others.map(urlOf).includes(urlOf(url)));
}
