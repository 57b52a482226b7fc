// Runs a user's script that adds or removes a machine.
//
// A script must not outlive this process, because the next command may then be working on the same name. So it
// has a process group of its own, and a guard in that group kills it when a pipe from this process closes.

import { Writable } from "node:stream";
import { startCommand } from "../../lib/commands/start-command.ts";
import type { Io } from "../process/io.ts";

export interface ScriptEnd {
  readonly succeeded: boolean;
  /** "exit code 1", "it ran for too long". */
  readonly how: string;
  /** The end of what it printed, without tokens. */
  readonly output: string;
}

export interface ScriptOptions {
  readonly env: Io["env"];
  readonly timeoutMs: number;
  readonly signal: AbortSignal;
}

const guarded = '(read _ <&3 || kill -KILL 0) >/dev/null 2>&1 & exec sh -c "$1" 3<&-';
const outputCharsMax = 2_000;
/** A background process that the script started may keep its output pipes open. */
const lastOutputMs = 100;

export function runScript(
  line: string,
  { env, timeoutMs, signal }: ScriptOptions,
): Promise<ScriptEnd> {
  const child = startCommand("sh", ["-c", guarded, "sh", line], {
    cwd: ".",
    env,
    detached: true,
    stdio: ["ignore", "pipe", "pipe", "pipe"],
  });
  const guard = child.stdio[3] instanceof Writable ? child.stdio[3] : undefined;
  // The guard is gone if the script has killed its own group.
  guard?.on("error", () => {});
  let output = "";
  for (const stream of [child.stdout, child.stderr]) {
    stream?.setEncoding("utf8").on("data", (text: string) => {
      output = (output + text).replace(/skn_[\w-]{43}/g, "skn_...").slice(-outputCharsMax);
    });
  }
  let killed: string | undefined;
  const kill = (why: string) => {
    killed ??= why;
    guard?.destroy();
  };
  const stop = () => kill("it was stopped");
  const timer = setTimeout(() => kill("it timed out and was killed"), timeoutMs);
  signal.addEventListener("abort", stop);
  if (signal.aborted) stop();
  return new Promise((resolve) => {
    const end = (succeeded: boolean, how: string) => {
      clearTimeout(timer);
      signal.removeEventListener("abort", stop);
      if (succeeded) guard?.end("\n");
      else guard?.destroy();
      setTimeout(() => {
        for (const stream of child.stdio) stream?.destroy();
        resolve({ succeeded, how, output: output.trim() });
      }, lastOutputMs);
    };
    child.on("error", (error) => end(false, error.message));
    child.on("exit", (code, by) =>
      end(code === 0, killed ?? (by ? `it was killed by ${by}` : `exit code ${code}`)),
    );
  });
}
