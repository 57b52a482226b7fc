// Runs the command of a replica, in the folder and environment that the command of a task has.
//
// SIGTERM goes to all its processes, and the slot waits for all of them. Under `npm start` or `sh -c`, the
// first process exits at once, while the server behind it is still finishing its calls.

import { existsSync, mkdirSync, symlinkSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";
import { startCommand } from "../../../lib/commands/start-command.ts";
import { isLinux } from "../../../lib/platform.ts";
import { endReasons } from "../../../protocol/model.ts";
import { commandEnvironment, startFailure } from "../../slots/commands/command-start.ts";
import { slotFolder } from "../../slots/child/own-folder.ts";
import { cookieName, hasGroup, listPids, processesOf } from "../../slots/common/process-tree.ts";
import { terminateAll } from "../../slots/common/process-tree.ts";
import type { SlotCode } from "../../slots/common/wire.ts";
import type { ReplicaOrder } from "../wire.ts";
import { writeLoopbackPreload } from "./loopback-preload.ts";
import type { ReplicaHost } from "./replica-host.ts";

type Command = Extract<SlotCode, { kind: "command" }>;

const pollMs = 25;
const cookie = process.env[cookieName] ?? "";
const work = join(slotFolder, "work");

export async function serveCommand(
  host: ReplicaHost,
  order: ReplicaOrder,
  code: Command,
): Promise<void> {
  for (const name of ["work", "out", "tmp"]) mkdirSync(join(slotFolder, name));
  writeFileSync(join(slotFolder, "input.json"), "null\n");
  if (code.files) {
    host.send({ kind: "step", step: "files" });
    const { placeFiles } = await import("../../slots/commands/command-inputs.ts");
    const placed = await placeFiles(await host.files(), work, code.files, "null");
    if (placed.kind === "failed") return host.fail(placed.reason, placed.error);
  }
  linkPackages(order);
  const [program = "", ...args] = code.argv;
  const cannotStart = (error: NodeJS.ErrnoException) =>
    host.fail(endReasons.load, {
      message: startFailure(program, error, code.cwd ?? (code.files && work), order.env["PATH"])
        .message,
    });
  const ofTask = commandEnvironment(
    order.job,
    code.env,
    { ...order, trace: undefined },
    slotFolder,
  );
  const given = { ...ofTask, ...order.env };
  const { nodeOptions } = writeLoopbackPreload(slotFolder, given);
  const env = { ...given, NODE_OPTIONS: nodeOptions, [cookieName]: cookie };
  const before = new Set(listPids());
  try {
    const child = startCommand(program, args, {
      cwd: code.cwd ?? work,
      env,
      detached: true,
      stdio: ["ignore", "inherit", "inherit"],
    });
    child.on("error", cannotStart);
    const { pid } = child;
    if (pid === undefined) return;
    host.setGroup(pid);
    host.send({ kind: "running", onSocket: false, functions: [] });
    let isStopping = false;
    child.on("exit", (exitCode, signal) => {
      if (!isStopping) host.fail(endReasons.exit, errorOf(exitCode, signal));
    });
    host.onStop = () => {
      isStopping = true;
      stopAll(pid, before, () => host.exit());
    };
  } catch (error) {
    cannotStart(error as NodeJS.ErrnoException);
  }
}

/** Node looks for packages only in node_modules, so a folder that came without one gets that of a layer. */
function linkPackages({ env }: ReplicaOrder): void {
  const layers = env["SKEIN_LAYERS"]?.split(delimiter) ?? [];
  const packages = layers.map((layer) => join(layer, "node_modules")).find(existsSync);
  const link = join(work, "node_modules");
  if (packages !== undefined && !existsSync(link)) symlinkSync(packages, link);
}

function errorOf(exitCode: number | null, signal: string | null) {
  const name = "CommandFailed";
  if (exitCode === null)
    return { name, message: `it was killed by ${signal}`, signal: String(signal) };
  const advice = exitCode === 0 ? ". A server must keep running in the foreground" : "";
  return { name, message: `it exited with code ${exitCode}${advice}`, exitCode };
}

function stopAll(group: number, before: ReadonlySet<string>, done: () => void): void {
  terminateAll(group, cookie, before);
  // On Linux, a group may consist only of zombies that no process reaps.
  const isGone = () => (isLinux ? processesOf(cookie, before).length === 0 : !hasGroup(group));
  const poll = () => void (isGone() ? done() : setTimeout(poll, pollMs));
  setTimeout(poll, 1);
}
