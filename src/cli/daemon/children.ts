// Child processes of `skein up`: this same program, run as `master`, `worker` or `gateway`.
//
// - A child never outlives this process. It exits when its stdin closes, which happens however this process
//   dies.
// - A child reports that it is ready with one line of JSON on stdout.

import { spawn, type ChildProcess } from "node:child_process";
import { createInterface } from "node:readline";
import { fileURLToPath } from "node:url";
import { isWindows } from "../../lib/platform.ts";
import type { Unfinished } from "../../master/running-master.ts";
import type { WorkerInfo } from "../../protocol/model/workers.ts";
import type { AppFailure } from "../../worker/slots/common/app-launch.ts";
import type { Io } from "../process/io.ts";
import type { AppConsole } from "./app-console.ts";
import type { RelayedOutput } from "./app-output.ts";
import { ownerLines } from "./daemon.ts";
import { withSmallFootprint } from "./footprint.ts";

export interface Ready {
  /** Set in the last line of a drained worker, which must not be restarted. */
  readonly left?: boolean;
  /** Set in the last line of a master with --tell-unfinished. */
  readonly unfinished?: Unfinished;
  /** Set in the lines that carry the output of a worker's app. */
  readonly output?: RelayedOutput;
  /** Set in the lines that report a failed attempt of that app. */
  readonly failure?: AppFailure;
  readonly url?: string;
  /** Where other machines reach a master that listens for them. */
  readonly address?: string;
  /** The workers that have joined, if a master does not listen for them. */
  readonly shutOut?: readonly string[];
  readonly amounts?: Readonly<Record<string, number>>;
  readonly app?: WorkerInfo["app"];
}

export interface Child {
  /** The name in messages: "master m1", "worker laptop". */
  readonly name: string;
  readonly pid: number;
  readonly ready: Promise<Ready>;
  readonly lives: boolean;
  /** True once the child has reported that it is leaving permanently. */
  readonly hasLeft: boolean;
  readonly unfinished?: Unfinished | undefined;
  /** Never rejects. */
  readonly exited: Promise<Exit>;
  /** SIGTERM asks for an orderly stop, also on Windows. */
  kill(signal: NodeJS.Signals): void;
  /**
   * Warns the child that it will be stopped soon, so that a replacement waits for its lock instead of
   * failing.
   */
  announceEnd(): void;
  /** Closes the child's stdin, which makes it exit immediately. */
  release(): void;
}

export interface Exit {
  readonly code: number;
  /** "exit code 1", "killed by SIGKILL". */
  readonly how: string;
}

export interface DaemonChildOptions {
  readonly name: string;
  readonly args: readonly string[];
  readonly env: Io["env"];
  /** Receives each line of the child's stderr. */
  readonly onLine: (line: string) => void;
  readonly appConsole?: AppConsole | undefined;
}

/** A child exited before it was ready. Its error output went to `onLine`. */
export class ChildFailed extends Error {
  override readonly name = "ChildFailed";
  readonly exit: Exit;

  constructor(child: string, exit: Exit) {
    super(`the ${child} did not start: ${exit.how}`);
    this.exit = exit;
  }
}

export function startChild({ name, args, env, onLine, appConsole }: DaemonChildOptions): Child {
  // The child's command line selects the cluster, so the environment must not.
  const { SKEIN_URL: _url, SKEIN_DATA: _data, ...rest } = env;
  const launch = withSmallFootprint(args[0], { execArgv: process.execArgv, env: rest });
  const child = spawn(
    process.execPath,
    [...launch.execArgv, mainFile(), ...args, "--json", "--exit-with-stdin"],
    // The child stays in our process group, so that a signal to the group reaches it too.
    { stdio: ["pipe", "pipe", "pipe"], env: launch.env, windowsHide: true },
  );
  const { stdin, stdout, stderr } = child;
  // The child may have exited by the time its stdin is closed.
  stdin.on("error", () => {});
  const lines = createInterface({ input: stderr }).on("line", onLine);
  const reports = createInterface({ input: stdout });
  const read = Promise.all(
    [lines, reports].map((one) => new Promise<void>((resolve) => one.once("close", resolve))),
  );
  const exited = endOf(child).then(async (exit) => {
    await read;
    return exit;
  });
  const ready = Promise.withResolvers<Ready>();
  let isReady = false;
  let hasLeft = false;
  let unfinished: Unfinished | undefined;
  reports.on("line", (line) => {
    const said = parseLine(line);
    if (said?.ready) ready.resolve(said);
    if (said?.output) {
      const { stream, base64, attempt } = said.output;
      appConsole?.output(stream, Buffer.from(base64, "base64"), attempt);
    }
    if (said?.failure) appConsole?.failure(said.failure);
    isReady ||= said?.ready === true;
    hasLeft ||= said?.left === true;
    unfinished ??= said?.unfinished;
  });
  void exited.then((exit) => ready.reject(new ChildFailed(name, exit)));
  // Avoids an unhandled rejection if the caller does not await `ready`.
  ready.promise.catch(() => {});
  return {
    name,
    pid: child.pid ?? 0,
    ready: ready.promise,
    get lives() {
      return child.exitCode === null && child.signalCode === null;
    },
    get hasLeft() {
      return hasLeft;
    },
    get unfinished() {
      return unfinished;
    },
    exited,
    kill: (signal) => signalChild(child, signal, isReady),
    announceEnd: () => void (stdin.writable && stdin.write(ownerLines.ending)),
    release: () => void stdin.end(),
  };
}

/**
 * On Windows every signal is a hard kill. That is only used for a child that is starting, and may not read its stdin yet.
 */
function signalChild(child: ChildProcess, signal: NodeJS.Signals, isReady: boolean): void {
  if (isWindows && signal === "SIGTERM" && isReady) child.stdin?.write(ownerLines.terminate);
  else child.kill(signal);
}

function endOf(child: ChildProcess): Promise<Exit> {
  return new Promise((resolve) => {
    child.once("error", (error) => resolve({ code: 70, how: error.message }));
    child.once("exit", (code, signal) => {
      if (signal) resolve({ code: 1, how: `killed by ${signal}` });
      else resolve({ code: code ?? 1, how: `exit code ${code}` });
    });
  });
}

function parseLine(line: string): (Ready & { readonly ready?: boolean }) | undefined {
  try {
    return JSON.parse(line) as Ready & { readonly ready?: boolean };
  } catch {
    return undefined; // not JSON
  }
}

/** The CLI's entry file, as source or compiled. */
export function mainFile(): string {
  const extension = import.meta.url.endsWith(".ts") ? ".ts" : ".js";
  return fileURLToPath(new URL(`../main${extension}`, import.meta.url));
}
