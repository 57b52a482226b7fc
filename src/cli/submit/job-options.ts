// The scheduling, retry and timeout options that `run` and `map` share.

import { InvalidArgumentError, Option, type Command } from "commander";
import { msOfWords } from "../../protocol/data/duration.ts";
import { parseRate } from "../../protocol/data/rate.ts";
import { limits } from "../../protocol/limits.ts";
import { overlaps, uniqueScopes } from "../../protocol/model.ts";
import { eitherName } from "../../protocol/policy/older-names.ts";
import type { FieldName } from "../../protocol/model/job-fields.ts";
import type { TaskConcurrency, TaskNeeds } from "../../protocol/policy/policy.ts";
import type { SubmitOptions } from "../../sdk/spec.ts";
import { amountOf, parseDuration, type Cores } from "../../protocol/policy/units.ts";
import { meantAmount, ownPrefix } from "./amount-names.ts";
import { environmentOf, type EnvironmentFlags } from "./environment-options.ts";
import { usageError } from "../text/errors.ts";
import { collected, oneOf, orOlder, pairs, wholeNumber } from "../invocation/options.ts";
import { jobArgument } from "../invocation/id-arguments.ts";
import { ms, plainOptions, type PlainOptions } from "../../protocol/policy/policy-spec.ts";

export interface JobOptions extends PlainOptions, EnvironmentFlags {
  readonly queue?: string;
  readonly priority?: number;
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
  readonly silence?: string;
  readonly queuedTimeout?: string;
  readonly delay?: string;
  readonly delayMax?: string;
  readonly scratch?: boolean;
  readonly cache?: boolean;
  readonly cacheAge?: string;
  readonly perSlot?: number;
  readonly after?: readonly string[];
  readonly afterEnd?: readonly string[];
  readonly onFailure?: SubmitOptions<Cores>["onFailure"];
}

const group = "Job options:";
const option = (flags: string, text: string) => new Option(flags, text).helpGroup(group);

/** An ordered key is for a job of one task. With `manyTasks` its flag is hidden, but still parsed so that the error says why. */
export function jobOptions(command: Command, { manyTasks = false } = {}): Command {
  command
    .addOption(option("--queue <name>", 'queue to submit to (default: "default")'))
    .addOption(
      option("--priority <n>", "-1000 to 1000, higher first").argParser(wholeNumber(-1_000, 1_000)),
    )
    .addOption(
      option("--needs <k=v...>", "resources: cpu=2, memory=4GiB, gpu=1, custom").argParser(pairs),
    )
    .addOption(
      option("--per-slot <n>", "run n tasks of a function in one process").argParser(
        wholeNumber(1, limits.perSlotMax),
      ),
    )
    .addOption(option("--require <k=v...>", "required worker labels").argParser(pairs))
    .addOption(option("--prefer <k=v...>", "preferred worker labels").argParser(pairs))
    .addOption(
      option("--concurrency <key=n>", "run at most n tasks with this key concurrently").argParser(
        keyAndLimit,
      ),
    )
    .addOption(
      option("--hold-key <key>", "run the jobs with this key one at a time, in order").hideHelp(
        manyTasks,
      ),
    )
    .addOption(
      option("--rate <key=n/time>", "rate limit for tasks with this key: api=100/1m").argParser(
        keyAndRate,
      ),
    )
    .addOption(
      option("--attempts <n>", "maximum attempts per task (default: 1)").argParser(
        wholeNumber(1, 1_000),
      ),
    )
    .addOption(
      option(
        "--backoff <time>",
        "first retry delay, which then doubles (default: 1s), or a list: 10s,1m,1h",
      ),
    )
    .addOption(option("--backoff-max <time>", "maximum retry delay (default: 1m, or --backoff)"))
    .addOption(option("--memory-max <size>", "on out-of-memory, double the memory up to this size"))
    .addOption(option("--timeout <time>", "time limit for one attempt: 90s, 10m"))
    .addOption(option("--idle-timeout <time>", "time limit without output or progress"))
    .addOption(option("--silence <time>", "former name of --idle-timeout").hideHelp())
    .addOption(option("--queued-timeout <time>", "time limit for waiting in the queue"))
    .addOption(option("--delay <time>", "delay before the job can start"))
    .addOption(option("--delay-max <time>", "with --unique: the longest wait of a debounce"))
    .addOption(option("--after <job>", "start only after that job succeeds").argParser(collected))
    .addOption(
      option("--after-end <job>", "start after that job finishes, on any outcome").argParser(
        collected,
      ),
    )
    .addOption(
      option(
        "--on-failure <what>",
        "continue (default), stop the job, or hold the task for a manual retry",
      ).argParser(orOlder(oneOf("continue", "stop", "hold"), "ask")),
    );
  for (const flag of Object.values(plainFlags())) command.addOption(flag);
  return command
    .addOption(option("--scratch", "store one copy of large results instead of two"))
    .addOption(option("--label <k=v...>", "job labels").argParser(pairs))
    .addOption(
      option("--key <text>", "idempotency key: reusing it within 24 h returns the same job"),
    );
}

/** The compiler requires a flag for each plain option. The flag must be the option's name in kebab-case. */
function plainFlags(): Record<FieldName<"plain">, Option> {
  return {
    unique: option("--unique <name>", "run only one of your jobs with this name at a time"),
    uniqueScope: option(
      "--unique-scope <scope>",
      "who owns the name: submitter (default), or the task of an app",
    ).argParser(oneOf(...uniqueScopes)),
    overlap: option(
      "--overlap <what>",
      "if one is unfinished: follow (default) or replace it, or skip this one",
    ).argParser(oneOf(...overlaps)),
    tenant: option("--tenant <name>", "the job's tenant; a queue serves its tenants round-robin"),
  };
}

function keyAndLimit(text: string): KeyLimit {
  const [, key, limit] = /^(.+)=(\d+)$/s.exec(text) ?? [];
  if (key !== undefined && limit !== undefined) return { key, limit: wholeNumber(1, 1e6)(limit) };
  throw new InvalidArgumentError("Specify a key of your choice and a limit, such as db=4.");
}

export function cacheOptions(): Option[] {
  const age = "maximum age of reused results (default: 7d); 0 forces recomputation";
  return [
    new Option("--cache", "reuse your earlier results for the same code and input"),
    new Option("--cache-age <time>", age).implies({ cache: true }),
  ];
}

export function toSubmitOptions(options: JobOptions): SubmitOptions<Cores> {
  const { queue, priority, key, delay, onFailure, unique, overlap } = options;
  if (overlap !== undefined && unique === undefined) {
    const hint = `Name the jobs that must not overlap: --unique NAME --overlap ${overlap}`;
    throw usageError("--overlap requires --unique.", hint);
  }
  const after = [
    ...(options.after ?? []).map(jobArgument),
    ...(options.afterEnd ?? []).map((text) => ({ id: jobArgument(text), on: "ended" as const })),
  ];
  const environment = environmentOf(options);
  return {
    ...(environment && { environment }),
    ...(options.cache && { cache: { age: ms(options.cacheAge, "--cache-age") } }),
    queue,
    priority,
    key,
    delay,
    delayMax: options.delayMax,
    concurrency: concurrencyOf(options),
    scratch: options.scratch,
    perSlot: options.perSlot,
    labels: options.label,
    after: after.length > 0 ? after : undefined,
    onFailure,
    ...plainOptions(options),
    needs: needsOf(options),
    timeouts: set({
      run: options.timeout,
      idle: idleMs(options),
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

/** Commas separate the delays of a list. But "1 hour, 30 minutes", whose units shrink, is one duration. */
function backoffOf(text: string | undefined): string | string[] | undefined {
  if (!text?.includes(",")) return text;
  const parts = text.split(",").map((part) => part.trim());
  const units = (text.match(/(?<=\d *)[a-zµμ]+/gi) ?? []).map((unit) => msOfWords(`1${unit}`) ?? 0);
  const doUnitsShrink = units.every((unit, at) => unit < (units[at - 1] ?? Infinity));
  return doUnitsShrink && msOfWords(text.trim()) !== undefined ? text : parts;
}

function idleMs({ idleTimeout, silence }: JobOptions): number | undefined {
  const parsed = (flag: string, text: string | undefined) =>
    [flag, text === undefined ? undefined : parseDuration(text, flag)] as const;
  return eitherName(parsed("--idle-timeout", idleTimeout), parsed("--silence", silence));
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
    const hint = "A job has one key, and a held key needs no limit.";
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
