// skein autoscale POOL: adds and removes machines with two scripts, as the leader wants them.

import { InvalidArgumentError, type Command } from "commander";
import { checkPosix } from "../../../sdk/posix-only.ts";
import { scalingTimes } from "../../../autoscaler/times.ts";
import { limits } from "../../../protocol/limits.ts";
import { poolNamePattern } from "../../../protocol/services/pool-routes.ts";
import { PoolServer } from "../../autoscale/serve-pool.ts";
import type { ClusterOptions } from "../../connection/connection.ts";
import { invitingAt } from "../../connection/invitation.ts";
import { listenForShutdown, logOptions, makeLog, type LogFlags } from "../../daemon/daemon.ts";
import { amountsOf } from "../../daemon/offer-flags.ts";
import type { WorkerFlags } from "../../daemon/run-worker.ts";
import type { Cli } from "../../invocation/cli.ts";
import { clusterOptions, described, pairs } from "../../invocation/options.ts";

interface AutoscaleOptions
  extends ClusterOptions, LogFlags, Pick<WorkerFlags, "cpus" | "memory" | "amount" | "label"> {
  readonly workers: { readonly min: number; readonly max: number };
  readonly add: string;
  readonly remove: string;
}

export function defineAutoscale(autoscale: Command, cli: Cli): void {
  described(
    autoscale,
    "Add machines when work is queued, and remove them when they are idle.\n" +
      "Both scripts get SKEIN_WORKER (gpu-ckqyr7-3) and SKEIN_POOL, and --add gets\n" +
      "SKEIN_JOIN. The new machine runs `skein join --pool gpu` with SKEIN_JOIN set.\n" +
      "Each script must be idempotent, and --remove must succeed if the machine does\n" +
      "not exist.",
    [
      "skein autoscale gpu --workers 0..20 --cpus 8 --amount gpu=1 \\\n    --add ./add.sh --remove ./remove.sh",
    ],
  )
    .argument("<pool>", "pool name; its machines are named POOL-CLUSTER-NUMBER", poolName)
    .requiredOption("--workers <min..max>", "minimum and maximum number of machines", machineRange)
    .requiredOption("--add <command>", "shell command that creates a machine", script)
    .requiredOption(
      "--remove <command>",
      "shell command that deletes a machine, if it exists",
      script,
    )
    .requiredOption("--cpus <n>", "CPUs per machine")
    .option("--memory <size>", "memory per machine, such as 8GiB")
    .option("--amount <name=n...>", "custom resources per machine, such as gpu=1", pairs)
    .option("--label <k=v...>", "labels for each machine", pairs);
  clusterOptions(logOptions(autoscale)).action(async (pool: string, options: AutoscaleOptions) => {
    checkPosix("autoscale");
    const { env } = cli.io;
    const terms = { ...options.workers, amounts: amountsOf(options), labels: options.label ?? {} };
    const client = await cli.client(options);
    invitingAt(await client.whoami());
    const stopping = new AbortController();
    using shutdown = listenForShutdown(cli, false);
    void shutdown.asked.then(() => stopping.abort());
    const times = scalingTimes(env["SKEIN_SCALING_TIMES"]);
    const log = makeLog(options, cli);
    await new PoolServer({ pool, terms, scripts: options, client, env, times, log }).serve(
      stopping.signal,
    );
    log.info(`The machines in pool ${pool} keep running, but are no longer autoscaled.`);
  });
}

function poolName(text: string): string {
  if (poolNamePattern.test(text)) return text;
  throw new InvalidArgumentError("Use at most 48 letters, digits, _, . and -.");
}

function machineRange(text: string): AutoscaleOptions["workers"] {
  const [, from, to = from] = /^(\d+)(?:\.\.(\d+))?$/.exec(text) ?? [];
  const [min, max] = [Number(from), Number(to)];
  if (min <= max && max <= limits.poolMachinesMax) return { min, max };
  throw new InvalidArgumentError(
    `It must be a number, or a range such as 0..20, up to ${limits.poolMachinesMax}.`,
  );
}

/** An empty script would succeed, and every machine would then count as removed. */
function script(text: string): string {
  if (text.trim() !== "") return text;
  throw new InvalidArgumentError("It must be a command, such as ./add.sh.");
}
