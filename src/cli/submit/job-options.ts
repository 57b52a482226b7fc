// Builds the flags of a job from the table of job fields, and converts their values to the options of the SDK.

import { InvalidArgumentError, Option, type Command } from "commander";
import { msOfWords } from "../../protocol/units/duration.ts";
import { parseRate } from "../../protocol/units/rate.ts";
import { limits } from "../../protocol/limits.ts";
import { overlaps, uniqueScopes } from "../../protocol/model.ts";
import { jobFields } from "../../protocol/model/job-fields.ts";
import { enqueueOptions, namesOf, type OptionRow } from "../../protocol/model/job-options.ts";
import type { TaskConcurrency, TaskNeeds } from "../../options/policy.ts";
import type { SubmitOptions } from "../../sdk/spec.ts";
import { amountOf } from "../../protocol/units/sizes.ts";
import { meantAmount, ownPrefix } from "./amount-names.ts";
import { environmentOf, type EnvironmentFlags } from "./environment-options.ts";
import { usageError } from "../text/errors.ts";
import { collected, oneOf, pairs, wholeNumber } from "../invocation/options.ts";
import { jobArgument } from "../invocation/id-arguments.ts";
import { ms } from "../../options/policy-spec.ts";

/** An option with one flag, whose value the SDK accepts unchanged. */
type DirectRow = Exclude<OptionRow, { unit: "custom" } | { flags: Record<string, never> }>;
type DirectOptions = Pick<SubmitOptions, DirectRow["name"]>;

const directNames = namesOf(
  enqueueOptions.filter(
    (row): row is DirectRow => row.unit !== "custom" && Object.keys(row.flags).length > 0,
  ),
);

export interface JobOptions extends DirectOptions, EnvironmentFlags {
  readonly key?: string;
  readonly label?: Readonly<Record<string, string>>;
  readonly needs?: Readonly<Record<string, string>>;
  readonly require?: Readonly<Record<string, string>>;
  readonly prefer?: Readonly<Record<string, string>>;
  readonly concurrency?: KeyLimit;
  readonly holdKey?: string;
  readonly rate?: KeyRate;
  readonly attempts?: number;
  readonly backoff?: string;
  readonly backoffMax?: string;
  readonly memoryMax?: string;
  readonly timeout?: string;
  readonly idleTimeout?: string;
  readonly queuedTimeout?: string;
  readonly cache?: boolean;
  readonly cacheAge?: string;
  readonly after?: readonly string[];
  readonly afterEnd?: readonly string[];
}

type Usage<Row = OptionRow> = Row extends OptionRow ? keyof Row["flags"] : never;
type Parser = (text: string, earlier: never) => unknown;
type ParsedUsage = Extract<Usage, `${string} <n>` | `${string}=${string}`>;

/** Any other flag is a string or a switch. The compiler requires a parser for each number and each pair. */
const parsers = {
  "--priority <n>": wholeNumber(-1_000, 1_000),
  "--needs <k=v...>": pairs,
  "--require <k=v...>": pairs,
  "--prefer <k=v...>": pairs,
  "--attempts <n>": wholeNumber(1, 1_000),
  "--concurrency <key=n>": keyAndLimit,
  "--rate <key=n/time>": keyAndRate,
  "--on-failure <what>": oneOf("continue", "stop", "hold"),
  "--per-slot <n>": wholeNumber(1, limits.perSlotMax),
  "--label <k=v...>": pairs,
  "--after <job>": collected,
  "--after-end <job>": collected,
  "--unique-scope <scope>": oneOf(...uniqueScopes),
  "--overlap <what>": oneOf(...overlaps),
} satisfies Record<ParsedUsage, Parser> & Partial<Record<Usage, Parser>>;

/** An ordered key is for a job of one task. With `manyTasks` its flag is hidden, but still parsed so that the error says why. */
export function jobOptions(command: Command, { manyTasks = false } = {}): Command {
  const key = new Option(
    "--key <text>",
    "idempotency key: reusing it within 24 h returns the same job",
  );
  for (const option of [...enqueueOptions.flatMap(flagsOf), key]) {
    option.helpGroup("Job options:").hideHelp(manyTasks && option.long === "--hold-key");
    command.addOption(option);
  }
  return command;
}

function flagsOf({ flags }: Pick<OptionRow, "flags">): Option[] {
  return Object.entries<string>(flags).map(([usage, help]) => {
    const option = new Option(usage, help);
    return usage in parsers ? option.argParser(Reflect.get(parsers, usage)) : option;
  });
}

function keyAndLimit(text: string): KeyLimit {
  const [, key, limit] = /^(.+)=(\d+)$/s.exec(text) ?? [];
  if (key !== undefined && limit !== undefined) return { key, limit: wholeNumber(1, 1e6)(limit) };
  throw new InvalidArgumentError("Specify a key of your choice and a limit, such as db=4.");
}

export function cacheOptions(): Option[] {
  return flagsOf(jobFields.cache).map((option) =>
    option.long === "--cache" ? option : option.implies({ cache: true }),
  );
}

export function toSubmitOptions(options: JobOptions): SubmitOptions {
  const { key, unique, overlap } = options;
  if (overlap !== undefined && unique === undefined) {
    const hint = `Name the jobs that must not overlap: --unique NAME --overlap ${overlap}`;
    throw usageError("--overlap requires --unique.", hint);
  }
  const after = [
    ...(options.after ?? []).map(jobArgument),
    ...(options.afterEnd ?? []).map((text) => ({ id: jobArgument(text), on: "ended" as const })),
  ];
  const environment = environmentOf(options);
  const direct: DirectOptions = Object.fromEntries(
    directNames.map((name) => [name, options[name]]),
  );
  return {
    ...(environment && { environment }),
    ...(options.cache && { cache: { age: ms(options.cacheAge, "--cache-age") } }),
    ...direct,
    key,
    concurrency: concurrencyOf(options),
    labels: options.label,
    after: after.length > 0 ? after : undefined,
    needs: needsOf(options),
    timeouts: set({
      run: options.timeout,
      idle: ms(options.idleTimeout, "--idle-timeout"),
      queued: options.queuedTimeout,
    }),
    retry: set({
      attempts: options.attempts,
      backoff: backoffOf(options.backoff),
      backoffMax: options.backoffMax,
      memoryMax: memoryOf(options.memoryMax),
    }),
  };
}

/** Commas separate the delays of a list. But "1 hour, 30 minutes", with decreasing units, is a single duration. */
function backoffOf(text: string | undefined): string | string[] | undefined {
  if (!text?.includes(",")) return text;
  const parts = text.split(",").map((part) => part.trim());
  const units = (text.match(/(?<=\d *)[a-zµμ]+/gi) ?? []).map((unit) => msOfWords(`1${unit}`) ?? 0);
  const doUnitsShrink = units.every((unit, at) => unit < (units[at - 1] ?? Infinity));
  return doUnitsShrink && msOfWords(text.trim()) !== undefined ? text : parts;
}

interface KeyLimit {
  readonly key: string;
  readonly limit: number;
}

interface KeyRate {
  readonly key: string;
  readonly rate: string;
}

function keyAndRate(text: string): KeyRate {
  const [, key, rate] = /^(.+)=([^=]+)$/s.exec(text) ?? [];
  if (key !== undefined && rate !== undefined) return { key, rate };
  throw new InvalidArgumentError("Specify a key and a rate, such as api=100/1m.");
}

function concurrencyOf(options: JobOptions): TaskConcurrency | undefined {
  const { holdKey, rate } = options;
  if (holdKey !== undefined && options.concurrency) {
    const hint = "A job has one key, and an ordered key needs no limit.";
    throw usageError("--hold-key and --concurrency cannot be combined.", hint);
  }
  const flag = holdKey === undefined ? "--concurrency" : "--hold-key";
  const concurrency = holdKey === undefined ? options.concurrency : { key: holdKey, hold: true };
  if (!rate) return concurrency;
  parseRate(rate.rate, "--rate");
  if (!concurrency || concurrency.key === rate.key) return { ...concurrency, ...rate };
  throw usageError(
    `${flag} uses the key ${JSON.stringify(concurrency.key)}, but --rate uses ${JSON.stringify(rate.key)}.`,
    "A job has one key. Use the same key in both, or set the rate on its queue: skein queue set --rate",
  );
}

export function needsOf({
  needs = {},
  require,
  prefer,
}: Pick<JobOptions, "needs" | "require" | "prefer">): TaskNeeds | undefined {
  const { cpu, memory, gpu, ...others } = needs;
  const custom: Record<string, number> = {};
  for (const [name, text] of Object.entries(others)) {
    const own = name.slice(ownPrefix.length);
    custom[name.startsWith(ownPrefix) && meantAmount(own) ? own : name] = number(name, text);
  }
  return set({
    cpu: cpu === undefined ? undefined : number("cpu", cpu),
    memory: memoryOf(memory),
    gpu: gpu === undefined ? undefined : number("gpu", gpu),
    custom: Object.keys(custom).length > 0 ? custom : undefined,
    labels: set({ required: require, preferred: prefer }),
  });
}

/** A number without a unit means MiB. */
function memoryOf(text: string | undefined): string | number | undefined {
  return text === undefined || !/^\d+$/.test(text) ? text : Number(text);
}

function number(name: string, text: string): number {
  const value = amountOf(name, text);
  if (value !== undefined) return value;
  const meant = meantAmount(name);
  throw usageError(
    `--needs: ${name}=${text} is not a valid amount.`,
    meant === undefined
      ? "Use a number of 0 or more, such as cpu=2."
      : `Use ${meant}=${text}. Any other name is a custom resource.`,
  );
}

type Set<T> = { readonly [Key in keyof T]?: Exclude<T[Key], undefined> };

/** Drops undefined values. Returns undefined if none remain. */
function set<T extends object>(values: T): Set<T> | undefined {
  const given = Object.entries(values).filter(([, value]) => value !== undefined);
  // Object.fromEntries loses the key types.
  return given.length === 0 ? undefined : (Object.fromEntries(given) as Set<T>);
}
