// The options that limit the data which a worker keeps and transfers.

import type { Command } from "commander";
import { parseSize } from "../../sdk/units.ts";
import type { WorkerOptions } from "../../worker/options.ts";
import { usageError } from "../text/errors.ts";

export interface DataFlags {
  readonly dataMax?: string | undefined;
  readonly dataRate?: string | undefined;
}

/** Below this rate, peers would take a transfer for stalled. */
const rateLeast = 100_000;

export function dataOptions(command: Command): Command {
  return command
    .option("--data-max <size>", "disk space for a worker's data, such as 200GiB; 0 keeps none")
    .option("--data-rate <size>", "data per second to and from a worker, such as 100MB");
}

/** Checks the options, and returns them as words for the command line of `skein worker`. */
export function dataWords(flags: DataFlags): string[] {
  dataLimitsOf(flags);
  return [
    ...(flags.dataMax === undefined ? [] : ["--data-max", flags.dataMax]),
    ...(flags.dataRate === undefined ? [] : ["--data-rate", flags.dataRate]),
  ];
}

export function dataLimitsOf({
  dataMax,
  dataRate,
}: DataFlags): Pick<WorkerOptions, "dataBytesMax" | "dataBytesPerSecond"> {
  const rate = bytesOf(dataRate?.replace(/\/s$/, ""), "--data-rate");
  if (rate !== undefined && rate < rateLeast) {
    throw usageError(
      `--data-rate: ${dataRate} is too slow for a transfer.`,
      "Give at least 100KB. For no limit, leave the option out.",
    );
  }
  return { dataBytesMax: bytesOf(dataMax, "--data-max"), dataBytesPerSecond: rate };
}

function bytesOf(text: string | undefined, flag: string): number | undefined {
  if (text === undefined) return undefined;
  return text === "0" ? 0 : parseSize(text, flag);
}
