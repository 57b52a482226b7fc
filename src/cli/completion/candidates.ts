// Finds completion candidates by walking Commander's command tree along the words before the cursor.

import type { Argument, Command, Option } from "commander";
import { subcommand } from "../invocation/options.ts";

export interface Candidate {
  readonly value: string;
  readonly text: string;
}

/** Names that only the cluster knows, and those of the joined clusters. */
export type Kind =
  | "jobs"
  | "workers"
  | "queues"
  | "tokens"
  | "names"
  | "namesAndJobs"
  | "clusters"
  | "services"
  | "schedules"
  | "hooks"
  | "jobsAndServices"
  | "callables";

export interface Candidates {
  readonly items: readonly Candidate[];
  /** The kind of names to fetch from the cluster. */
  readonly kind?: Kind | undefined;
  /** Whether the shell should complete file names. */
  readonly files?: boolean;
  /** The cluster options typed so far. */
  readonly clusterFlags: ClusterFlags;
}

export interface ClusterFlags {
  readonly url?: string;
  readonly tokenFile?: string;
  readonly data?: string;
}

interface CursorContext {
  readonly command: Command;
  /** The number of the command's arguments before the cursor. */
  readonly args: number;
  /** The option whose value is being completed. */
  readonly option: Option | undefined;
  readonly used: ReadonlySet<Option>;
  readonly clusterFlags: ClusterFlags;
}

/** `words` are the arguments after the program name. The last one is the partial word at the cursor. */
export function candidatesFor(program: Command, words: readonly string[]): Candidates {
  const current = words.at(-1) ?? "";
  const spot = walk(program, words.slice(0, -1));
  // Bash splits "--name=value" into three words.
  const found = spot.option ? valuesOf(spot.option) : wordsAt(spot, current);
  const typed = spot.option && current === "=" ? "" : current;
  return {
    ...found,
    items: found.items.filter(({ value }) => value.startsWith(typed)),
    clusterFlags: spot.clusterFlags,
  };
}

function walk(program: Command, words: readonly string[]): CursorContext {
  let command = program;
  let args = 0;
  let option: Option | undefined;
  let only = false;
  const used = new Set<Option>();
  const clusterFlags: Record<string, string> = {};
  for (const word of words) {
    if (option) {
      if (word === "=") continue;
      clusterFlags[option.attributeName()] = word;
      option = undefined;
    } else if (only) args++;
    else if (word === "--") only = true;
    else if (word.startsWith("-")) {
      const [name, value] = word.split("=", 2);
      const named = command.options.find((one) => one.long === name || one.short === name);
      if (named) used.add(named);
      if (named && value !== undefined) clusterFlags[named.attributeName()] = value;
      else if (named?.required) option = named;
    } else {
      const child = args === 0 ? subcommand(command, word) : undefined;
      if (child) command = child;
      else args++;
    }
  }
  return { command, args, option, used, clusterFlags };
}

const none = { items: [] };

function valuesOf(option: Option): Omit<Candidates, "clusterFlags"> {
  const words = wordsOf(option);
  if (words) return { items: words.map((value) => ({ value, text: "" })) };
  const kind = optionKinds.get(option.long ?? "");
  if (kind) return { ...none, kind };
  return /<(file|dir|path)/.test(option.flags) ? { ...none, files: true } : none;
}

function wordsOf({ argChoices, parseArg }: Option | Argument): readonly string[] | undefined {
  if (argChoices) return argChoices;
  // A `WordParser` lists its valid values.
  return parseArg && "words" in parseArg ? (parseArg.words as readonly string[]) : undefined;
}

function wordsAt(
  { command, args, used }: CursorContext,
  current: string,
): Omit<Candidates, "clusterFlags"> {
  if (current.startsWith("-")) {
    const items = command.options
      .filter((one) => !one.hidden && one.long !== undefined && (!used.has(one) || one.variadic))
      .map(({ long, description }) => ({ value: long ?? "", text: description }));
    return { items: [...items, { value: "--help", text: "show help for this command" }] };
  }
  const children = args > 0 ? [] : command.commands.filter((one) => !isHidden(one));
  const items = children.map((one) => ({ value: one.name(), text: one.summary() }));
  const known = command.registeredArguments;
  const last = known.at(-1);
  const argument = known[args] ?? (last?.variadic ? last : undefined);
  if (!argument) return { items };
  const words = wordsOf(argument);
  if (words) return { items: [...items, ...words.map((value) => ({ value, text: "" }))] };
  const name = argument.name();
  if (["logs", "why"].includes(command.name())) return { items, kind: "jobsAndServices" };
  const kind = name.startsWith("job") ? "jobs" : kinds.get(name);
  if (kind) return { items, kind };
  if (command.parent?.name() === "data" && name !== "path")
    return { items, kind: name === "name" ? "names" : "namesAndJobs" };
  if (command.name() === "revoke") return { items, kind: "tokens" };
  if (["name", "address", "token", "value"].includes(name)) return { items };
  if (name !== "topic") return { items, files: true };
  const all = command.parent?.commands.filter((one) => !isHidden(one)) ?? [];
  return { items: all.map((one) => ({ value: one.name(), text: one.summary() })) };
}

const kinds: ReadonlyMap<string, Kind> = new Map([
  ["worker", "workers"],
  ["queue", "queues"],
  ["cluster", "clusters"],
  ["service", "services"],
  ["schedule", "schedules"],
  ["hook", "hooks"],
  ["function|service", "callables"],
]);

const optionKinds: ReadonlyMap<string, Kind> = new Map([
  ["--after", "jobs"],
  ["--after-end", "jobs"],
  ["--job", "jobs"],
  ["--queue", "queues"],
  ["--url", "clusters"],
  ["--worker", "workers"],
]);

/** Commander does not expose its hidden flag, so this goes by the name. */
function isHidden(command: Command): boolean {
  return command.name().startsWith("__");
}
