// skein gateway: runs a gateway in this process.

import type { Command } from "commander";
import { findCluster, type ClusterOptions } from "../../connection/connection.ts";
import { logOptions, ownedOption } from "../../daemon/daemon.ts";
import { listenOptions } from "../../daemon/listen-flags.ts";
import { runGateway, type GatewayFlags } from "../../daemon/run-gateway.ts";
import type { Cli } from "../../invocation/cli.ts";
import { collected, described, jsonOption, locationOptions } from "../../invocation/options.ts";
import { showOptions, wholeNumber } from "../../invocation/options.ts";
import { withListenVariables, withSharedToken } from "../../daemon/variables.ts";

interface GatewayOptions extends ClusterOptions, GatewayFlags {
  readonly master?: readonly string[];
}

export function defineGateway(gateway: Command, cli: Cli): void {
  described(gateway, "Run a gateway, which routes calls to the replicas of services.", [
    "skein gateway",
    "skein gateway --listen --port 8080 --trust 10.0.0.0/24",
    "skein gateway --listen --port 443 --cert fullchain.pem --key privkey.pem",
  ]);
  jsonOption(gateway, "when ready, print one line of JSON")
    .option("--master <url>", "address of a master; may be repeated (SKEIN_URL)", collected)
    .option("--port <port>", "port for incoming calls (default: 7480)", wholeNumber(0, 65_535))
    .option("--id <name>", "gateway id (default: its token's name, or the host name)")
    .option(
      "--trust <address>",
      "address or network of a trusted load balancer; may be repeated",
      collected,
    );
  listenOptions(gateway, "over plain HTTP and TLS");
  showOptions(locationOptions(ownedOption(logOptions(gateway)), { isDaemon: true })).action(
    async (options: GatewayOptions) => {
      const url = options.master?.join(",") ?? options.url;
      const cluster = await findCluster(
        { ...options, url },
        withSharedToken("gateway", cli.io.env),
      );
      await runGateway(withListenVariables(options, cli.io.env), cli, cluster);
    },
  );
}
