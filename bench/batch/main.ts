/**
 * `npm run bench -- batch [--quick] [--only commands,files,growth,functions] [--commands 1000] [--no-peers]`
 *
 * Measures the overhead per task of a batch on one machine: short commands beside GNU parallel, xargs, a `spawn` loop
 * and the last release, tiny files beside the first two, and a map of functions beside Dask. The peers must be on the PATH.
 * `--commands` is also the number of files. `--quick` only shows that it all runs.
 */
import { parseArgs } from "node:util";
import { positive, runMeasures, suiteOptions } from "../suite.ts";
import { shortCommands } from "./commands.ts";
import { tenTimesTheFiles, tinyFiles } from "./files.ts";
import { mapOfFunctions } from "./functions.ts";

const options = { ...suiteOptions, commands: { type: "string" } } as const;

const sizes = {
  whole: { rounds: 5, commands: 1_000, functions: 3_000 },
  quick: { rounds: 1, commands: 50, functions: 200 },
};

export async function runBatch(args: readonly string[]): Promise<void> {
  const { values } = parseArgs({ args: [...args], options });
  const size = sizes[values.quick ? "quick" : "whole"];
  const plan = { rounds: size.rounds, withPeers: !values["no-peers"] };
  const commands = Math.ceil(positive("commands", values.commands ?? size.commands));
  const all = {
    commands: () => shortCommands({ ...plan, count: commands }),
    files: () => tinyFiles({ ...plan, count: commands }),
    growth: () => tenTimesTheFiles({ ...plan, count: commands }),
    functions: () => mapOfFunctions({ ...plan, count: size.functions }),
  };
  const wanted = values.only?.split(",") ?? Object.keys(all);
  await runMeasures("batch", all, wanted);
}
