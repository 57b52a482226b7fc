// Keeps a slot's devices taken until its processes have exited, also across restarts of the worker. A killed
// process can stay in a driver for a long time.
//
//   <dataDir>/devices/<cookie>   {"gpu": ["0"]}

import { existsSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { devicesSchema } from "../../../protocol/fields.ts";
import type { Devices } from "../../../protocol/model/workers.ts";
import type { DeviceLease } from "../executor.ts";
import { killStraysGently } from "../common/process-tree.ts";
import type { SlotChild } from "./slot-child.ts";
import { devicesFolder, removeFiles } from "./slot-folder.ts";
import type { SlotSupport } from "./slot-support.ts";

type RecordContext = Pick<SlotSupport, "dataDir" | "clock" | "log">;

const pollMs = { first: 10, max: 1_000 };

/** Call it before the slot runs anything. */
export function recordDevices(
  { dataDir }: RecordContext,
  cookie: string,
  child: Pick<SlotChild, "onKill">,
  lease: DeviceLease,
): void {
  child.onKill = () => lease.ending();
  mkdirSync(devicesFolder(dataDir), { recursive: true });
  writeFileSync(join(devicesFolder(dataDir), cookie), JSON.stringify(lease.names));
}

/** Kills what is left of a slot. With a lease, it resolves only when all of that has exited. */
export async function vacate(
  context: RecordContext,
  cookie: string,
  lease?: DeviceLease,
): Promise<void> {
  lease?.ending();
  for (let ms = pollMs.first; (await killStraysGently(cookie)) && lease; ms *= 2) {
    await new Promise<void>((resolve) => context.clock.after(Math.min(ms, pollMs.max), resolve));
  }
  if (!lease) return;
  lease.release();
  await removeFiles(join(devicesFolder(context.dataDir), cookie), context.log);
}

/** Call it before the first slot starts. The record of a device that is not offered now stays for a later worker. */
export function vacateLeftovers(
  context: RecordContext,
  pool: { inherit(names: Devices | undefined): DeviceLease | undefined },
): void {
  const folder = devicesFolder(context.dataDir);
  for (const cookie of existsSync(folder) ? readdirSync(folder) : []) {
    if (!/^[0-9a-f]{16}$/.test(cookie)) continue;
    void vacate(context, cookie, pool.inherit(namesIn(join(folder, cookie))));
  }
}

function namesIn(file: string): Devices | undefined {
  try {
    return devicesSchema.parse(JSON.parse(readFileSync(file, "utf8")));
  } catch {
    return undefined; // The worker died while it wrote the record.
  }
}
