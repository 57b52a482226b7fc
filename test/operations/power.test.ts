// Checks the simulated power failures that other tests rely on: all processes die, and only fsynced data
// survives.

import { existsSync, mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import { openPayloadStore } from "../../src/payloads/payload-store.ts";
import { processesIn } from "../processes/tools.ts";
import { LoopDisk, mayPlugIn } from "../tools/loop-disk.ts";
import { Machine, mayBoot } from "../tools/machine.ts";

test.skipIf(!mayBoot)(
  "a machine that loses its power takes every process with it (needs root and namespaces)",
  async () => {
    const data = mkdtempSync(join(tmpdir(), "skein-power-"));
    await using machine = await Machine.boot();
    const up = machine.start(["up", "--data", data, "--workers", "1"]);
    await up.says(/master ready|ready/);
    const run = await machine.skein("run", "--data", data, "--", "hostname");
    expect([run.child.exitCode, run.stdout]).toEqual([0, "box\n"]);
    await machine.powerOff();
    // `nsenter` runs outside the machine, and exits a moment later.
    await expect.poll(() => processesIn(data)).toEqual([]);
    rmSync(data, { recursive: true });
  },
);

test.skipIf(!mayPlugIn)(
  "a disk that loses its power keeps what was fsynced (needs root and loop devices)",
  async () => {
    await using disk = LoopDisk.make(32);
    const [safe, lost] = [join(disk.path, "safe"), join(disk.path, "lost")];
    writeFileSync(safe, "safe", { flush: true });
    writeFileSync(lost, "lost");
    await disk.losePower();
    disk.mount();
    expect(readFileSync(safe, "utf8")).toBe("safe");
    expect(existsSync(lost) && readFileSync(lost, "utf8")).not.toBe("lost");
  },
);

test.skipIf(!mayPlugIn)(
  "payloads that share a pack survive, also after one was deleted (needs root and loop devices)",
  async () => {
    await using disk = LoopDisk.make(32);
    const dir = join(disk.path, "payloads");
    const store = await openPayloadStore({ dir });
    const add = (...texts: string[]) =>
      store.addAll(
        texts.map((text) => Buffer.from(text)),
        { maxBytes: 1 },
      );
    const [freed = "", ...kept] = await add("a", "b", "c");
    await store.delete([freed]);
    kept.push(...(await add("d", "e")));
    await disk.losePower();
    disk.mount();
    const again = await openPayloadStore({ dir });
    for (const hash of kept) expect(await again.verify(hash)).toBe("intact");
  },
);
