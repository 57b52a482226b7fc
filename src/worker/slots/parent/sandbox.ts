// Starts slots in bubblewrap. A task sees the machine as it is, without Skein's files and without other
// processes (D11).
//
//   bwrap (leads the slot's process group) ─ bwrap (process 1 inside) ─ the slot ─ its commands
//
// - When process 1 dies, the kernel kills everything inside. So killing the slot's group leaves nothing.
// - A pid that the slot reports is valid only inside. The worker must never send a signal to it.

import { spawnSync } from "node:child_process";
import { mkdirSync, readFileSync, realpathSync, statSync } from "node:fs";
import { constants } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { isLinux } from "../../../lib/platform.ts";
import { statFields } from "../../../lib/proc.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { listPids } from "../common/process-tree.ts";
import { environmentsFolder, inputsFolder } from "./slot-folder.ts";

export interface SandboxOptions {
  /** Directories and files that tasks must not see. The worker's own folder is always hidden. */
  readonly hidden: readonly string[];
  /** The folders of the layer that the slot builds. */
  readonly writable?: readonly string[];
}

/** The label of a worker whose slots run in a sandbox. */
export const sandboxLabel = { name: "sandbox", value: "on" } as const;

/** The folders of a worker from which slots load functions. */
const codeFolders = ["bundles", "modules"];
const trialMs = 60_000;
const notFoundCode = 127;

/** Returns the command that runs its arguments in a slot's sandbox. `dataDir` and `folder` are real paths. */
export function sandboxCommand(
  sandbox: SandboxOptions,
  dataDir: string,
  folder: string,
  cwd = folder,
): string[] {
  const readOnly = [
    ...codeFolders.map((name) => join(dataDir, name)),
    inputsFolder(dataDir),
    environmentsFolder(dataDir),
  ];
  for (const path of readOnly) mkdirSync(path, { recursive: true });
  return [
    ...bubblewrap([...sandbox.hidden, dataDir]),
    ...readOnly.flatMap((path) => ["--ro-bind", path, path]),
    ...(sandbox.writable ?? []).flatMap((path) => ["--bind", path, path]),
    ...["--bind", folder, folder, "--chdir", cwd, "--"],
  ];
}

function bubblewrap(hidden: readonly string[]): string[] {
  return [
    // A slot outlasts a signal to its whole service, so bubblewrap must too. Node restores both signals.
    ...["/bin/sh", "-c", 'trap "" TERM INT; exec "$@"', "sh"],
    ...["bwrap", "--dev-bind", "/", "/", "--unshare-pid", "--proc", "/proc", "--die-with-parent"],
    // With its capabilities, a task that runs as root could unmount the mounts that hide Skein's files.
    ...["--cap-drop", "ALL"],
    ...realPaths(hidden).flatMap(cover),
  ];
}

/** The longest path comes first, so that the mount over a directory also hides the names inside it. */
function realPaths(paths: readonly string[]): string[] {
  const real = paths.flatMap((path) => {
    try {
      return [realpathSync(path)];
    } catch (error) {
      // What this user cannot reach, its tasks cannot reach either.
      const { code = "" } = error as NodeJS.ErrnoException;
      if (["ENOENT", "ENOTDIR", "EACCES"].includes(code)) return [];
      throw error;
    }
  });
  return [...new Set(real)].toSorted((a, b) => b.length - a.length);
}

/** Returns the arguments that hide a path. A token may also come from a pipe, which need not be hidden. */
function cover(path: string): string[] {
  const found = statSync(path, { throwIfNoEntry: false });
  if (found?.isDirectory()) return ["--tmpfs", path];
  return found?.isFile() ? ["--ro-bind", "/dev/null", path] : [];
}

/** Starts Node in a sandbox once. @throws SkeinError `usage` if slots could not run in one. */
export function checkSandbox({ hidden }: SandboxOptions): void {
  if (!isLinux) {
    throw refusal(
      "it requires bubblewrap, which is available only on Linux",
      "Run the worker as another user",
    );
  }
  const ownFile = fileURLToPath(import.meta.url);
  const around = realPaths(hidden).find((path) =>
    [ownFile, process.execPath].some((file) => file.startsWith(join(path, "/"))),
  );
  if (around !== undefined) {
    const why = `it hides ${around}, where Skein or Node is installed`;
    throw refusal(why, "Use a separate data directory with --data");
  }
  const [program, ...args] = [...bubblewrap(hidden), "--", process.execPath, "--version"];
  const trial = spawnSync(program, args, { timeout: trialMs, killSignal: "SIGKILL" });
  if (trial.status === 0) return;
  if (trial.status === notFoundCode) {
    const todo = "Install it (apt install bubblewrap, dnf install bubblewrap)";
    throw refusal("the program bwrap is not on the PATH", todo);
  }
  const said = trial.error?.message ?? trial.stderr.toString().trim();
  throw refusal(
    `bubblewrap failed with "${said}"`,
    "The kernel, AppArmor or a container may forbid it. See docs/reference/workers.md#sandbox",
  );
}

function refusal(why: string, todo: string): SkeinError {
  const hint = `${todo}, or remove --sandbox.`;
  return new SkeinError("usage", `--sandbox is unavailable on this machine: ${why}.`, { hint });
}

/** Bubblewrap reports a death by signal as a shell does: with 128 plus the signal's number. */
export function signalOfCode(code: number | null): NodeJS.Signals | undefined {
  const found = Object.entries(constants.signals).find(([, number]) => code === 128 + number);
  // The keys of this table are the names of signals.
  return found?.[0] as NodeJS.Signals | undefined;
}

/** Translates the pid of a slot's command to its pid outside the sandbox. Returns 0 if it has exited. */
export function outerPid(slotGroup: number, innerPid: number): number {
  const found = listPids().findLast((pid) => {
    const [, parent = "", group] = statFields(pid) ?? [];
    if (group !== pid || Number(statFields(parent)?.[2]) !== slotGroup) return false;
    return innermostPid(pid) === innerPid;
  });
  return Number(found ?? 0);
}

function innermostPid(pid: string): number {
  try {
    return Number(/^NSpid:.*\t(\d+)$/m.exec(readFileSync(`/proc/${pid}/status`, "latin1"))?.[1]);
  } catch {
    return 0; // The process has exited.
  }
}
