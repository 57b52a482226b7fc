// skein up: runs a local cluster in the foreground until Ctrl-C. The next run resumes from the same state.

import { Command, Option } from "commander";
import { gatewayPort } from "../../protocol/services/calls.ts";
import { mastersInProject } from "../connection/project.ts";
import { appOptions } from "../daemon/app-flags.ts";
import { appOutputModes } from "../daemon/app-console.ts";
import { deviceOption } from "../daemon/device-flag.ts";
import { featureLevelOption } from "../daemon/level-flag.ts";
import type { Cli } from "../invocation/cli.ts";
import { givenFlags } from "../invocation/flag-rules.ts";
import { usageError } from "../text/errors.ts";
import { levelOption, ownedOption } from "../daemon/daemon.ts";
import { spaceOptions } from "../daemon/space-flags.ts";
import { listenOptions } from "../daemon/listen-flags.ts";
import {
  collected,
  described,
  jsonOption,
  oneOf,
  showOptions,
  wholeNumber,
} from "../invocation/options.ts";
import { lifetimeOptions } from "../daemon/lifetime-flags.ts";
import { limitOptions } from "../daemon/limit-flags.ts";
import { offerOptions } from "../daemon/offer-flags.ts";
import { prepareOptions } from "../daemon/prepare-flags.ts";
import { proxyOption } from "../daemon/proxy-flag.ts";
import { runUp, type UpOptions } from "../daemon/run-up.ts";
import { sandboxOptions } from "../daemon/sandbox-flag.ts";
import { storeOptions } from "../daemon/store-flags.ts";
import { takesOptions } from "../daemon/takes-flags.ts";

export function defineUp(up: Command, cli: Cli): void {
  described(up, "Run a cluster of masters and workers on this machine, in the foreground.", [
    "skein up",
    "skein up --app ./jobs.ts        load an app, and reload it on changes",
    "skein up --listen               let other machines join",
    "skein up --label zone=office    also --cpus and other worker options",
    "skein up --masters 3            survive the loss of any two masters",
    "skein up --journal postgres://user@host/db    store the state in PostgreSQL",
    "skein up --workers 2 --data /tmp/try --port 0",
  ]);
  jsonOption(up, "when ready, print one line of JSON")
    .option("--data <dir>", "data directory (SKEIN_DATA)")
    .option("--journal <url>", "store the cluster's state in PostgreSQL or etcd (SKEIN_JOURNAL)")
    .option(
      "--port <port>",
      "port of the first master; 0 picks a free one",
      wholeNumber(0, 65_535),
      7420,
    )
    .addOption(proxyOption())
    .addOption(featureLevelOption())
    .option(
      "--gateway-port <port>",
      `port for calls to services; 0 picks a free one (default: ${gatewayPort} or the next free one)`,
      wholeNumber(0, 65_535),
    )
    .option(
      "--masters <n>",
      "master processes: one leader, and the rest standbys",
      wholeNumber(1, 7),
      1,
    )
    .option(
      "--workers <n>",
      "worker processes, which split the machine's resources",
      wholeNumber(0, 64),
      1,
    )
    .option(
      "--grace <time>",
      "how long tasks may keep running after Ctrl-C (SKEIN_GRACE, default: 10s)",
    )
    .option(
      "--app-output <mode>",
      "the app's output and errors: labeled, raw or none (default: labeled on a terminal)",
      oneOf(...appOutputModes),
    )
    .option("--allow-host <name>", "a Host header to accept; may be repeated", collected)
    .option("--no-restart", "do not restart processes that die; print the restart command instead")
    // For a parent process that may die before it can clean up.
    .addOption(new Option("--remove-data", "remove the data directory on exit").hideHelp())
    .addOption(
      new Option("--loss-fd <fd>", "where to report what --remove-data discards (default: stderr)")
        .argParser(wholeNumber(3))
        .hideHelp(),
    );
  prepareOptions(limitOptions(sandboxOptions(spaceOptions(listenOptions(appOptions(up))))));
  storeOptions(deviceOption(up));
  lifetimeOptions(takesOptions(offerOptions(up)));
  showOptions(ownedOption(levelOption(up, "warn"))).action((options: UpOptions) => {
    if (options.workers === 0) refuseWorkerFlags(up);
    return runUp(mastersInProject(options, cli.io.env), cli);
  });
}

function refuseWorkerFlags(up: Command): void {
  const groups = [appOptions, sandboxOptions, limitOptions, prepareOptions, deviceOption];
  const ofWorkers = [...groups, offerOptions, takesOptions, lifetimeOptions]
    .flatMap((add) => add(new Command()).options)
    .map(({ long }) => long);
  const flag = givenFlags(up).find((one) => ofWorkers.includes(one));
  if (flag !== undefined)
    throw usageError(`${flag} is for workers, but --workers 0 starts none.`, "Omit one of them.");
}
