// Runs a gateway in this process until it exits.

import { createClient } from "../../client/client.ts";
import type { Cluster } from "../connection/connection.ts";
import { httpTransportBy } from "../connection/http-transport.ts";
import type { Cli } from "../invocation/cli.ts";
import { listenForShutdown, logsAsText, makeLog, type LogFlags } from "./daemon.ts";
import { idOfHost } from "./worker-offer.ts";

export interface GatewayFlags extends LogFlags {
  readonly json?: boolean | undefined;
  readonly id?: string;
  readonly port?: number;
  readonly trust?: readonly string[];
  readonly exitWithStdin?: boolean;
}

/** Resolves when the gateway has exited, and rejects if the cluster has shut it out. */
export async function runGateway(options: GatewayFlags, cli: Cli, cluster: Cluster): Promise<void> {
  const { id = idOfHost(), port, trust } = options;
  // Imported lazily to keep `--help` fast.
  const { startGateway } = await import("../../gateway/gateway.ts");
  const log = makeLog(options, cli);
  const send = httpTransportBy(cluster.dialer);
  // A leader can vanish without closing its connections, and only a probe notices that.
  const transport = Object.assign(send, { aside: httpTransportBy(cluster.dialer) });
  const client = createClient({ masters: cluster.masters, token: cluster.token, transport });
  const gateway = await startGateway({ id, client, port, trust, log });
  using shutdown = listenForShutdown(cli, options.exitWithStdin ?? false);
  const { url } = gateway;
  if (options.json) cli.jsonLine({ ready: true, id, pid: process.pid, url, port: gateway.port });
  else if (logsAsText(options, cli)) cli.say(`${cli.err.symbols.ok} gateway ${id}   ${url}`);
  else log.info("gateway ready", { id, url });
  void shutdown.asked.then((by) => (by === "owner" ? gateway.stop() : gateway.drain()));
  void shutdown.insisted.then(() => gateway.stop());
  const reason = await gateway.closed;
  if (reason) throw reason;
}
