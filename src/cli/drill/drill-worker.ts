// One of a drill's two workers, in a process of its own. It offers no cpu, no memory and no room for blobs.
// If the drill's command dies, this worker's stdin closes, and the worker performs the cleanup instead.

import { rm } from "node:fs/promises";
import { join } from "node:path";
import { Dialer } from "../../lib/tls/dialer.ts";
import { version } from "../../lib/version.ts";
import { drillAmount, drillOf, drillQueue } from "../../protocol/model/drills.ts";
import { pastLimits } from "../../protocol/limits/past.ts";
import { clientOf } from "../connection/connection.ts";
import { startChild, type Child } from "../daemon/children.ts";
import { listenForShutdown, makeLog } from "../daemon/daemon.ts";
import type { Cli } from "../invocation/cli.ts";
import { usageError } from "../text/errors.ts";
import { withoutSecrets } from "../../sdk/secret-names.ts";

export interface WorkerPlan {
  readonly id: string;
  /** The folder of the whole drill. */
  readonly folder: string;
  readonly masters: readonly string[];
  readonly token: string;
  readonly trusted: Dialer["trusted"];
}

/**
 * The plan is passed in this variable because it contains a token. Other users could read it on a command line, and a
 * file could outlive the drill.
 */
const planName = "SKEIN_DRILL_WORKER";
/** One worker has room for all tasks of a drill. */
const tasksMax = 8;

export function startDrillWorker(plan: WorkerPlan, cli: Cli): Child {
  return startChild({
    name: `worker ${plan.id}`,
    args: ["drill", "--as-worker"],
    env: { ...withoutSecrets(cli.io.env), [planName]: JSON.stringify(plan) },
    onLine: (line) => cli.say(cli.err.dim(line)),
  });
}

export async function runDrillWorker(cli: Cli): Promise<void> {
  const text = cli.io.env[planName];
  if (!text) throw usageError("Only `skein drill` starts such a worker.", "Omit --as-worker.");
  delete process.env[planName];
  // `startDrillWorker` of this same program wrote the text.
  const { id, folder, masters, token, trusted } = JSON.parse(text) as WorkerPlan;
  using shutdown = listenForShutdown(cli, true);
  const { startWorker } = await import("../../worker/worker.ts");
  const cluster = { masters, token, dialer: new Dialer(trusted) };
  const worker = await startWorker({
    ...cluster,
    id,
    ofDrill: true,
    pool: drillQueue,
    amounts: { cpu: 0, memory: 0, [drillAmount(drillOf(id))]: tasksMax * 1_000 },
    dataDir: join(folder, `worker-${id.at(-1)}`),
    dataBytesMax: 0,
    hostname: cli.io.env["SKEIN_HOSTNAME"] || undefined,
    version,
    log: makeLog({ logLevel: "error", logFormat: "text" }, cli),
  });
  const by = await Promise.race([shutdown.asked, worker.closed]);
  await worker[Symbol.asyncDispose]();
  if (by !== "owner") return;
  await removeFolder(folder);
  const client = await clientOf({ ...cluster, hint: "" }, cli.io.env, () => {});
  await client.endDrill(drillOf(id), { retryMs: pastLimits.drillEndMs });
}

/** The other worker may still be writing there. It then removes what is left. */
export function removeFolder(folder: string): Promise<void> {
  return rm(folder, { recursive: true, force: true, maxRetries: 3 }).catch(() => {});
}
