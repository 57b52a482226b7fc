// Chooses the address at which a browser connects to the cluster, and opens a tunnel if necessary.
//
// - A browser does not trust the cluster's own certificate. So it gets a tunnel to masters elsewhere, and also
//   on a master's own machine if it may have to fail over to another master.
// - A lone master on this machine, a cluster that does not listen, and a proxy need no tunnel.

import { createClient } from "../../client/client.ts";
import type { Client } from "../../client/index.ts";
import { httpTransportBy } from "../../link/http-transport.ts";
import { parseToken } from "../../protocol/access/token.ts";
import { withSkeinCode } from "../../protocol/errors.ts";
import { reach } from "../../sdk/reach.ts";
import { clientOf, type Cluster } from "../connection/connection.ts";
import type { Cli } from "../invocation/cli.ts";
import { usageError } from "../text/errors.ts";
import { openBrowserTunnel } from "./browser-tunnel.ts";
import { LeaderWatch, sharedController } from "./leader-watch.ts";

export interface DashboardAccess extends AsyncDisposable {
  /** The login link. */
  readonly url: string;
  readonly expires: string;
  /** The master that the tunnel leads to at first. It is undefined if there is no tunnel. */
  readonly tunnelTo?: string;
}

const listMs = 3_000;
/** A browser opens six connections to one origin. */
const connectionsMax = 256;

export async function openEntrance(
  cluster: Cluster,
  port: number,
  cli: Cli,
): Promise<DashboardAccess> {
  const client = await clientOf(cluster, cli.io.env, (text) => cli.say(text));
  // This also reports a wrong address, token or role, before a port is opened.
  const { url, code, expires } = await client.loginCode();
  if (await needsTunnel(cluster, client)) return tunnelEntrance(cluster, port, cli);
  if (port !== 0)
    throw usageError("--port applies only to a tunnel, and this cluster needs none.", "Omit it.");
  // Behind a proxy, a master does not know the scheme that the browser must use.
  const secure = cluster.masters.filter(isSecure);
  const proxy = secure.find((one) => new URL(one).host === new URL(url).host) ?? secure[0];
  const link = proxy === undefined ? url : linkAt(proxy, code);
  return { url: link, expires, [Symbol.asyncDispose]: async () => {} };
}

async function needsTunnel({ token, listens, masters }: Cluster, client: Client): Promise<boolean> {
  if (!listens) return false;
  const parts = parseToken(token);
  if (parts) return parts.pin !== undefined;
  if (masters.some(isSecure)) return true;
  const { items } = await client.masters();
  return items.length > 1 && items.some(({ address }) => isSecure(address));
}

async function tunnelEntrance(cluster: Cluster, port: number, cli: Cli): Promise<DashboardAccess> {
  const { token, dialer, follower } = cluster;
  const transport = follower?.transport ?? httpTransportBy(dialer);
  const at = (address: string) => createClient({ masters: [address], token, transport });
  const [first = ""] = await reach(cluster, { retryMs: listMs, env: cli.io.env });
  const session: { origin?: string; token?: string | undefined } = {};
  // A browser's session ends with the token that opened it.
  const offerNewLogin = async (address: string) => {
    if (!session.origin || session.token === follower?.access.token) return;
    const link = linkAt(session.origin, (await at(address).loginCode()).code);
    session.token = follower?.access.token;
    cli.say(`The token was renewed. Log in again within a minute, or rerun this command: ${link}`);
  };
  const leader = new LeaderWatch(first, {
    given: cluster.masters,
    dialer,
    say: (text) => cli.say(text),
    ...(follower && { lookUp: () => follower.refresh().then(() => follower.access.masters) }),
    listMasters: async (address) => {
      const { masters } = await at(address).whoami({ signal: AbortSignal.timeout(listMs) });
      cluster.remember?.(masters);
      await offerNewLogin(address);
      return masters;
    },
  });
  const stop = sharedController();
  await leader.poll(stop.signal);
  // A login code is known only to the master that created it.
  const { code, expires } = await at(leader.address).loginCode();
  const tunnel = await openBrowserTunnel({ port, dialer, leader, connectionsMax }).catch(
    withSkeinCode,
  );
  session.origin = tunnel.origin;
  session.token = follower?.access.token;
  const following = leader.run(stop.signal);
  return {
    url: linkAt(tunnel.origin, code),
    expires,
    tunnelTo: new URL(leader.address).host,
    async [Symbol.asyncDispose]() {
      stop.abort();
      tunnel[Symbol.dispose]();
      await following;
    },
  };
}

function isSecure(address: string): boolean {
  return address.startsWith("https:");
}

function linkAt(address: string, code: string): string {
  return new URL(`/login#${code}`, address).href;
}
