import type { EtcdCluster } from './cluster.ts';

/** Uses the gateway, because etcdctl reads a new password only from its standard input. */
export async function changeRootPassword(
  cluster: EtcdCluster,
  from: string,
  to: string,
): Promise<void> {
  const post = async (path: string, password: string, headers = {}): Promise<unknown> => {
    const body = JSON.stringify({ name: 'root', password });
    const response = await fetch(`${cluster.endpoints[0]}/v3/auth/${path}`, {
      method: 'POST',
      headers,
      body,
    });
    if (!response.ok) throw new Error(await response.text());
    return await response.json();
  };
  const { token } = (await post('authenticate', from)) as { token: string };
  await post('user/changepw', to, { authorization: token });
  cluster.ctlFlags = [`--user=root:${to}`];
}
