/** Runs `skein gateway` for a cluster of processes. Dispose of it before the cluster. */
import type { ChildProcess } from "node:child_process";
import { createInterface } from "node:readline";
import { endProcess, type ProcessCluster } from "./process-cluster.ts";

export interface GatewayProcess extends AsyncDisposable {
  readonly child: ChildProcess;
  readonly url: string;
}

export async function startGatewayProcess(
  cluster: ProcessCluster,
  id: string,
): Promise<GatewayProcess> {
  const place = ["--url", cluster.urls.join(","), "--data", cluster.dir];
  const child = cluster.spawn(["gateway", ...place, "--id", id, "--port", "0", "--json"]);
  for await (const line of child.stdout ? createInterface({ input: child.stdout }) : []) {
    const { url } = JSON.parse(line) as { url: string }; // This is the line of --json.
    return { child, url, [Symbol.asyncDispose]: () => endProcess(child, "SIGKILL") };
  }
  throw new Error(`the gateway did not start:\n${cluster.stderr}`);
}
