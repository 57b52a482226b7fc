// Runs a gateway in this process until it exits.

import { createClient, type Client } from "../../client/client.ts";
import { httpTransportBy } from "../../link/http-transport.ts";
import { parseToken } from "../../protocol/access/token.ts";
import { SkeinError } from "../../protocol/errors.ts";
import type { Cluster } from "../connection/connection.ts";
import type { Cli } from "../invocation/cli.ts";
import { exitCodes } from "../process/exit-codes.ts";
import { listenForShutdown, logsAsText, makeLog, type LogFlags } from "./daemon.ts";
import type { ListenFlags } from "./listen-flags.ts";
import { watchTokenFile } from "./token-file.ts";
import { idOfHost } from "./worker-offer.ts";
import { sharedToken, tokenFileOf } from "./variables.ts";

export interface GatewayFlags extends LogFlags, ListenFlags {
  readonly json?: boolean | undefined;
  readonly tokenFile?: string | undefined;
  readonly id?: string;
  readonly port?: number;
  readonly trust?: readonly string[];
  readonly exitWithStdin?: boolean;
}

/** Resolves when the gateway has exited, and rejects if the cluster has shut it out. */
export async function runGateway(options: GatewayFlags, cli: Cli, cluster: Cluster): Promise<void> {
  const { port, trust, listen, advertise, cert: certFile, key: keyFile } = options;
  // Imported lazily to keep `--help` fast.
  const { startGateway } = await import("../../gateway/gateway.ts");
  const log = makeLog(options, cli);
  const send = httpTransportBy(cluster.dialer);
  // A leader can vanish without closing its connections, and only a probe notices that.
  const transport = Object.assign(send, { aside: httpTransportBy(cluster.dialer) });
  const client = createClient({ masters: cluster.masters, token: cluster.token, transport });
  // The shared token needs no request for its name, so such a gateway can start before the masters.
  const isNamed = parseToken(cluster.token) && cluster.token !== sharedToken("gateway", cli.io.env);
  const id = options.id ?? (isNamed ? await tokenName(client, cli) : idOfHost());
  const endpoint = { port, listen, advertise, certFile, keyFile };
  const gateway = await startGateway({ id, client, trust, log, ...endpoint });
  using shutdown = listenForShutdown(cli, options.exitWithStdin ?? false);
  const { url } = gateway;
  if (options.json) cli.jsonLine({ ready: true, id, pid: process.pid, url, port: gateway.port });
  else if (logsAsText(options, cli)) cli.say(`${cli.err.symbols.ok} gateway ${id}   ${url}`);
  else log.info("gateway ready", { id, url });
  void shutdown.asked.then((by) => (by === "owner" ? gateway.stop() : gateway.drain()));
  void shutdown.insisted.then(() => gateway.stop());
  const file = tokenFileOf("gateway", options.tokenFile, cli.io.env);
  using tokenWatch = watchTokenFile({ ...cluster, file, log }, () => gateway.drain());
  const reason = await gateway.closed;
  if (reason) throw reason;
  if (tokenWatch.hasStopped) cli.exitCode = exitCodes.failed;
}

/** A gateway token is valid only for the gateway with the token's name, unless it is shared. */
async function tokenName(client: Client, { io }: Cli): Promise<string> {
  const { name, role, shared } = await client.whoami({ signal: io.signal });
  if (role === "gateway") return shared ? idOfHost() : name;
  throw new SkeinError("forbidden", `The token for ${name} has the role ${role}, not gateway.`, {
    hint: "Run `skein token create NAME --role gateway` as an admin, and set the two variables that it prints.",
  });
}
