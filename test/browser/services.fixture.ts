// A gateway and a small web server, for the tests and screenshots of the screens for services.

import { mkdirSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Skein } from "skein";
import type { ProcessCluster } from "../processes/process-cluster.ts";
import { endProcess } from "../processes/tools.ts";

/**
 * It answers with its version, and with a 500 at /broken. With CRASH it prints that text and exits. With HOLD only
 * its first replica listens, which keeps a deploy under way.
 */
const server = `
import { createServer } from "node:http";
const { CRASH, HOLD, PORT, SKEIN_REPLICA, SKEIN_VERSION } = process.env;
if (CRASH) {
  console.error(CRASH);
  process.exit(1);
}
const server = createServer((request, response) => {
  response.statusCode = request.url.endsWith("/broken") ? 500 : 200;
  if (response.statusCode === 500) console.error("GET " + request.url + " failed: no such frame");
  setTimeout(() => response.end("v" + SKEIN_VERSION), 2 + 30 * Math.random() ** 8);
});
if (HOLD && SKEIN_REPLICA !== "0") setInterval(() => {}, 60_000);
else server.listen(PORT, "127.0.0.1", () => console.log("v" + SKEIN_VERSION + " listens"));
`;

type Settings = NonNullable<Parameters<Skein["serve"]>[1]>;

/** Deploys the server, and waits until it is ready. */
export function serveSite(cluster: ProcessCluster, skein: Skein, settings: Settings) {
  const dir = join(cluster.dir, "site");
  mkdirSync(dir, { recursive: true });
  writeFileSync(join(dir, "server.mjs"), server);
  return skein.serve(["node", "server.mjs"], { dir, drain: "1s", start: "10m", ...settings });
}

export interface Gateway extends AsyncDisposable {
  readonly url: string;
}

export async function startGateway(cluster: ProcessCluster, skein: Skein): Promise<Gateway> {
  const masters = cluster.urls.flatMap((url) => ["--master", url]);
  const place = ["--data", cluster.dir, "--id", "gw", "--port", "0"];
  const child = cluster.spawn(["gateway", ...masters, ...place]);
  const [first] = (await skein.client.gateways({ waitMs: 60_000 })).items;
  if (!first) throw new Error(`the gateway did not start:\n${cluster.stderr}`);
  return {
    url: first.localUrl,
    [Symbol.asyncDispose]: () => endProcess(child, "SIGKILL"),
  };
}
