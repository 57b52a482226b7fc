// Logging and shutdown handling for the long-running commands: `master`, `worker` and `up`.

import type { Command } from "commander";
import { Option } from "commander";
import { createLog, type Log, type LogLevel } from "../../lib/log.ts";
import type { Cli } from "../invocation/cli.ts";
import { watchNpx } from "./npx-parent.ts";
import { oneOf } from "../invocation/options.ts";

export interface LogFlags {
  readonly logFormat?: string;
  readonly logLevel: string;
}

export function logOptions(command: Command): Command {
  return levelOption(
    command.option(
      "--log-format <format>",
      "json or text (default: text on a terminal)",
      oneOf("json", "text"),
    ),
    "info",
  );
}

export function levelOption(command: Command, level: LogLevel): Command {
  const levels = ["debug", "info", "warn", "error"];
  return command.option("--log-level <level>", levels.join(", "), oneOf(...levels), level);
}

/** Adds the hidden option with which `up` and tests own a process: it exits when they close its stdin. */
export function ownedOption(command: Command): Command {
  return command.addOption(
    new Option(
      "--exit-with-stdin",
      "exit when stdin closes; the parent process handles Ctrl-C",
    ).hideHelp(),
  );
}

/** Whether stderr carries readable text. Otherwise every line is JSON. */
export function logsAsText({ logFormat }: LogFlags, cli: Cli): boolean {
  return logFormat === "text" || (logFormat === undefined && cli.io.stderr.isTTY);
}

export function makeLog(options: LogFlags, cli: Cli): Log {
  const text = logsAsText(options, cli);
  return createLog({
    // The option's parser has validated the level.
    level: options.logLevel as LogLevel,
    format: text ? "text" : "json",
    write: (line) => void cli.raw(line),
  });
}

/** What an owner writes to stdin. `ending` announces the shutdown, and `terminate` has the effect of SIGTERM. */
export const ownerLines = { ending: "ending\n", terminate: "terminate\n" } as const;

export interface ShutdownRequests extends Disposable {
  /** Resolves on the first signal, or when the owner closes stdin. */
  readonly asked: Promise<"signal" | "owner">;
  /** Resolves on the second signal. */
  readonly insisted: Promise<void>;
}

/** Listens for shutdown requests. An owned process ignores Ctrl-C, which its owner handles. */
export function listenForShutdown(
  cli: Pick<Cli, "io">,
  owned: boolean,
  { onPlatform = false } = {},
): ShutdownRequests {
  const asked = Promise.withResolvers<"signal" | "owner">();
  const insisted = Promise.withResolvers<void>();
  let count = 0;
  const told = () => {
    count++;
    if (count === 1) asked.resolve("signal");
    else insisted.resolve();
  };
  // Heroku signals every process of a container, and may do so repeatedly, so a second SIGTERM does not force an exit. A
  // platform sends SIGKILL for that.
  const terminated = () => {
    if (count === 0 || !onPlatform) told();
  };
  const stops = [cli.io.onInterrupt(owned ? () => {} : told), cli.io.onTerminate(terminated)];
  if (!owned) stops.push(watchNpx(cli.io.env, terminated));
  if (owned) void obeyOwner(cli.io.stdin, told).then(() => asked.resolve("owner"));
  void asked.promise.then(notifyOthers);
  return {
    asked: asked.promise,
    insisted: insisted.promise,
    [Symbol.dispose]: () => stops.forEach((stop) => stop()),
  };
}

/** Resolves when the owner closes stdin. */
function obeyOwner(stdin: Cli["io"]["stdin"], onTerminate: () => void): Promise<void> {
  let partial = "";
  return drained(stdin, (chunk) => {
    void notifyOthers();
    const lines = (partial + Buffer.from(chunk).toString()).split("\n");
    partial = lines.pop() ?? "";
    for (const line of lines) if (`${line}\n` === ownerLines.terminate) onTerminate();
  });
}

/** Marks our locks as about to be released, so that a process starting in the same directory waits for them. */
async function notifyOthers(): Promise<void> {
  // Imported lazily for `--help`. A process that holds a lock has already loaded the module.
  const { sayEnding } = await import("../../lib/files/file-lock.ts");
  sayEnding();
}

/** Resolves when the stream ends or fails. */
export async function drained<Chunk>(
  stream: AsyncIterable<Chunk>,
  onData: (chunk: Chunk) => void = () => {},
): Promise<void> {
  try {
    for await (const chunk of stream) onData(chunk);
  } catch {
    // A broken pipe counts as the end.
  }
}
