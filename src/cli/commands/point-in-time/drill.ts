// skein drill: injects a failure into the cluster, and compares the recovery times with those that Skein promises.

import { Option, type Command } from "commander";
import { linkAbortController } from "../../../lib/abort.ts";
import { checkPosix } from "../../../sdk/posix-only.ts";
import type { ClusterOptions } from "../../connection/connection.ts";
import { ownedOption } from "../../daemon/daemon.ts";
import { runDrillWorker } from "../../drill/drill-worker.ts";
import { Stage } from "../../drill/stage.ts";
import { finish, handOver, killWorker, type Check } from "../../drill/steps.ts";
import type { Cli } from "../../invocation/cli.ts";
import { clusterOptions, described, jsonOption } from "../../invocation/options.ts";
import { exitCodes } from "../../process/exit-codes.ts";
import { onInterrupts } from "../../process/interrupts.ts";
import { Quit } from "../../text/errors.ts";
import { duration, plural } from "../../../text/format.ts";
import { wrapped } from "../../text/wrap.ts";

interface DrillOptions extends ClusterOptions {
  readonly leader?: boolean;
  readonly asWorker?: boolean;
}

export function defineDrill(drill: Command, cli: Cli): void {
  described(drill, "Start two local workers, kill one, and measure how fast its tasks recover.", [
    "skein drill",
    "skein drill --leader --json",
  ]);
  drill
    .option("--leader", "also make the leader hand over to a standby")
    .addOption(new Option("--as-worker", "run as one of the drill's workers").hideHelp());
  clusterOptions(jsonOption(ownedOption(drill))).action(async (options: DrillOptions) => {
    checkPosix("drill");
    if (options.asWorker) return runDrillWorker(cli);
    const checks: Check[] = [];
    const id = await runDrill(options, cli, (check) => {
      checks.push(check);
      if (!options.json) cli.print(checkText(check, cli));
    });
    const broken = checks.filter(({ kept }) => !kept);
    if (broken.length > 0) cli.exitCode = exitCodes.failed;
    if (options.json) return cli.json({ job: id, kept: broken.length === 0, checks });
    if (broken.length === 0) return cli.say("All checks passed. No other work was affected.");
    cli.sayNext(
      `${plural(broken.length, "check")} failed. A busy machine or a slow disk can cause that.`,
      ["check", "skein doctor"],
      ["see", "skein events"],
    );
  });
}

/** Returns the drill's id, once it has cleaned up. */
async function runDrill(options: DrillOptions, cli: Cli, report: (check: Check) => void) {
  const stop = linkAbortController(cli.io.signal);
  const interrupt = () => stop.abort(new Quit(exitCodes.interrupted));
  // After a second Ctrl-C the workers clean up, as they do when this process is killed.
  using _interrupts = onInterrupts(cli.io, interrupt, () => process.exit(exitCodes.interrupted));
  using _terminate = { [Symbol.dispose]: cli.io.onTerminate(interrupt) };
  await using stage = await Stage.connect(options, cli, stop.signal);
  try {
    cli.progress("starting two workers");
    await stage.begin(options.leader ?? false);
    for (const step of [killWorker, ...(options.leader ? [handOver] : []), finish]) {
      for (const check of await step(stage, cli)) report(check);
    }
    return stage.id;
  } catch (error) {
    throw stop.signal.aborted ? stop.signal.reason : error;
  } finally {
    cli.progress("");
  }
}

function checkText({ kept, text, promisedMs }: Check, { out }: Cli): string {
  const promise = promisedMs === null ? "" : ` Limit: ${duration(promisedMs)}.`;
  const lines = wrapped(text + promise, out.width - 2);
  return `${kept ? out.symbols.ok : out.symbols.fail} ${lines.join("\n  ")}\n`;
}
