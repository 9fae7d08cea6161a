/**
 * Returns a loopback URL that etcd3 can use with TLS. grpc-js sends an IP address as the server name,
 * which Node.js refuses, and etcd3 logs in without the option that would override it.
 */
export function withServerName(url: string): string {
  return url.replace('https://127.0.0.1:', 'https://localhost:');
}
