// The options that say what a worker offers, and to which group it belongs.

import type { Command } from "commander";
import { amountOf, parseMemoryMiB } from "../../protocol/units/sizes.ts";
import { collected, pairs } from "../invocation/options.ts";
import { usageError } from "../text/errors.ts";

export interface OfferFlags {
  readonly id?: string;
  readonly cpus?: string;
  readonly memory?: string;
  readonly label?: Readonly<Record<string, string>>;
  readonly amount?: Readonly<Record<string, string>>;
  readonly passEnv?: readonly string[];
  readonly pool?: string;
}

export function offerOptions(command: Command): Command {
  return command
    .option("--id <name>", "worker id (default: the host name)")
    .option("--cpus <n>", "CPUs to offer (default: all)")
    .option("--memory <size>", "memory to offer, such as 8GiB (default: 80%)")
    .option("--label <k=v...>", "labels that tasks can require or prefer", pairs)
    .option("--amount <name=n...>", "custom resources, such as license=2", pairs)
    .option(
      "--pass-env <name>",
      "pass this environment variable to commands; may be repeated",
      collected,
    )
    .option("--pool <name>", "name for a group of similar workers", "default");
}

/** Checks the amounts, and returns the options except --id as arguments for `skein worker`. */
export function offerWords(flags: OfferFlags): string[] {
  amountsOf(flags);
  const { cpus, memory, label = {}, amount = {}, passEnv = [], pool = "default" } = flags;
  return [
    ...(cpus === undefined ? [] : ["--cpus", cpus]),
    ...(memory === undefined ? [] : ["--memory", memory]),
    ...Object.entries(label).flatMap((pair) => ["--label", pair.join("=")]),
    ...Object.entries(amount).flatMap((pair) => ["--amount", pair.join("=")]),
    ...passEnv.flatMap((name) => ["--pass-env", name]),
    ...(pool === "default" ? [] : ["--pool", pool]),
  ];
}

export function amountsOf(options: OfferFlags): Readonly<Record<string, number>> {
  const amounts: Record<string, number> = {};
  if (options.cpus !== undefined) amounts["cpu"] = thousandths("--cpus", "cpu", options.cpus);
  if (options.memory !== undefined) {
    amounts["memory"] = Math.floor(parseMemoryMiB(options.memory, "--memory")) * 1_000;
  }
  for (const [name, text] of Object.entries(options.amount ?? {})) {
    amounts[name] = thousandths(`--amount ${name}`, name, text);
  }
  return amounts;
}

function thousandths(what: string, name: string, text: string): number {
  const value = amountOf(name, text);
  // 1.001 times 1,000 is a little less than 1,001.
  if (value !== undefined) return Math.floor(value * 1_000 + 1e-6);
  throw usageError(
    `${what}: "${text}" is not a valid amount.`,
    "Use a number of 0 or more, such as 4 or 0.5.",
  );
}
