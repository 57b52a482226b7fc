// Loads an app's module in a slot of its own, only to learn what it exports. User code never runs in the worker (W7).

import { randomBytes } from "node:crypto";
import { realpathSync } from "node:fs";
import { systemClock } from "../../lib/clock.ts";
import type { Log } from "../../lib/log.ts";
import { limits } from "../../protocol/limits.ts";
import type { Devices } from "../../protocol/model/workers.ts";
import { duration } from "../../text/format.ts";
import { exitText } from "../slots/parent/exit-cause.ts";
import { PausingClock } from "../slots/parent/pausing-clock.ts";
import { sandboxCommand, type SandboxOptions } from "../slots/parent/sandbox.ts";
import { SlotChild, type SlotChildOptions } from "../slots/parent/slot-child.ts";
import { makeSlotFolder, recordGroup, removeFiles } from "../slots/parent/slot-folder.ts";
import type { AppExports, AppLaunch } from "../slots/common/app-launch.ts";
import { OutputTail } from "../slots/common/command-output.ts";
import { deviceVariables } from "../slots/common/device-variables.ts";
import { killStraysGently } from "../slots/common/process-tree.ts";
import { RealPipes } from "../slots/common/real-pipes.ts";
import type { FromSlot, SlotDescribed } from "../slots/common/wire.ts";

export interface SlotSettings {
  readonly dataDir: string;
  readonly sandbox?: SandboxOptions | undefined;
  readonly devices?: Devices | undefined;
  readonly log: Log;
}

export type Description =
  | { readonly kind: "exports"; readonly exports: AppExports }
  | { readonly kind: "failed"; readonly why: string };

const outputBytes = 2_000;

/** The slot's process is gone when this resolves. The signal kills it. */
export async function describeApp(
  app: AppLaunch,
  { sandbox, log, ...settings }: SlotSettings,
  signal?: AbortSignal,
): Promise<Description> {
  const cookie = randomBytes(8).toString("hex");
  const dataDir = realpathSync(settings.dataDir);
  const folder = makeSlotFolder(dataDir, 0, cookie);
  const pipes = new RealPipes();
  try {
    const box = sandbox && sandboxCommand(sandbox, dataDir, folder, app.dir);
    const env = deviceVariables(settings.devices);
    return await run({ folder, cookie, heapMiB: undefined, pipes, sandbox: box, app, env }, signal);
  } finally {
    pipes.close();
    await killStraysGently(cookie);
    await removeFiles(folder, log);
  }
}

function run(options: SlotChildOptions, signal: AbortSignal | undefined): Promise<Description> {
  return new Promise((resolve) => {
    signal?.throwIfAborted();
    const output = new OutputTail(outputBytes);
    const clock = new PausingClock(systemClock);
    let found: Description | undefined;
    const end = (description: Description): void => {
      found ??= description;
      child.kill();
    };
    const take = (message: FromSlot | SlotDescribed): void => {
      if (message.kind === "log") output.push(message.bytes);
      if (message.kind === "inspector") clock.heard(message.isOpen);
      if (message.kind === "leaving") end({ kind: "failed", why: message.reason });
      if (message.kind !== "described") return;
      // The slot wrote this text. manifest.ts checks the values that a user has chosen.
      end({ kind: "exports", exports: JSON.parse(message.json) as AppExports });
    };
    const stop = () => end({ kind: "failed", why: "the worker is exiting" });
    const child = new SlotChild<FromSlot | SlotDescribed>(options, {
      onMessages: (messages) => messages.forEach(take),
      onRaw: (_, bytes) => output.push(bytes),
      onExit: (exit) => {
        cancelTimeout();
        signal?.removeEventListener("abort", stop);
        const why = `its process ${exitText(exit)}\n${output.toString()}`.trimEnd();
        resolve(found ?? { kind: "failed", why });
      },
    });
    const late = `its top-level code did not finish within ${duration(limits.appLoadMs)}`;
    const cancelTimeout = clock.after(limits.appLoadMs, () => end({ kind: "failed", why: late }));
    signal?.addEventListener("abort", stop);
    if (child.pid !== undefined) recordGroup(options.folder, child.pid, options.cookie);
  });
}
