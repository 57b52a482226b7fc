// The options that limit what a worker keeps, transfers and runs at once.

import type { Command } from "commander";
import { limits } from "../../protocol/limits.ts";
import { parseSize } from "../../protocol/units/sizes.ts";
import type { WorkerOptions } from "../../worker/options.ts";
import { wholeNumber } from "../invocation/options.ts";
import { usageError } from "../text/errors.ts";

export interface LimitFlags {
  readonly dataMax?: string | undefined;
  readonly dataRate?: string | undefined;
  readonly slotsMax?: number | undefined;
}

/** Below this rate, peers would consider a transfer stalled. */
const rateMin = 100_000;

export function limitOptions(command: Command): Command {
  return command
    .option("--data-max <size>", "disk space for a worker's data, such as 200GiB; 0 stores none")
    .option("--data-rate <size>", "a worker's transfer limit in bytes per second, such as 100MB")
    .option(
      "--slots-max <n>",
      "maximum concurrent task processes per worker (default: 16 per core, at least 32)",
      wholeNumber(1, limits.slotsMax),
    );
}

/** Checks the options, and returns them as arguments for `skein worker`. */
export function limitWords(flags: LimitFlags): string[] {
  dataLimitsOf(flags);
  return [
    ...(flags.dataMax === undefined ? [] : ["--data-max", flags.dataMax]),
    ...(flags.dataRate === undefined ? [] : ["--data-rate", flags.dataRate]),
    ...(flags.slotsMax === undefined ? [] : ["--slots-max", String(flags.slotsMax)]),
  ];
}

export function dataLimitsOf({
  dataMax,
  dataRate,
}: LimitFlags): Pick<WorkerOptions, "dataBytesMax" | "dataBytesPerSecond"> {
  if (dataRate !== undefined && /(?:[KMG]b|bits?)(?:\/s|ps)?$/.test(dataRate)) {
    const hint = "Specify bytes per second: one gigabit is 125MB.";
    throw usageError(`--data-rate: ${dataRate} appears to be in bits, not bytes.`, hint);
  }
  const rate = bytesOf(dataRate?.replace(/(?:\/s|\/sec|(?<=B)ps)$/, ""), "--data-rate");
  if (rate !== undefined && rate < rateMin) {
    throw usageError(
      `--data-rate: ${dataRate} is too slow for a transfer.`,
      "Specify at least 100KB. For no limit, omit the option.",
    );
  }
  return { dataBytesMax: bytesOf(dataMax, "--data-max"), dataBytesPerSecond: rate };
}

function bytesOf(text: string | undefined, flag: string): number | undefined {
  return text === undefined ? undefined : parseSize(text, flag);
}
