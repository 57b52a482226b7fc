// A process that outlives SIGKILL, as one does inside a driver. The worker runs in this process, which swallows the signal.

import { spawn } from "node:child_process";
import { randomBytes } from "node:crypto";
import { mkdirSync, mkdtempSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { defineCommand } from "skein";
import { startTestCluster } from "skein/testing";
import { expect, onTestFinished, test, vi } from "vitest";
import { silentLog } from "../../../src/lib/log.ts";
import { startWorker } from "../../../src/worker/worker.ts";
import { train } from "./device-tasks.ts";

test("a device stays taken while a process of its slot lives, also for the next worker", async () => {
  const dataDir = mkdtempSync(join(tmpdir(), "skein-devices-"));
  onTestFinished(() => rmSync(dataDir, { recursive: true, force: true }));
  await using cluster = await startTestCluster({ workers: 0 });
  const { skein, url, token } = cluster;
  const hang = (cookie: string) => {
    const child = spawn("sleep", ["600"], { env: { ...process.env, SKEIN_SLOT: cookie } });
    const kill = process.kill.bind(process);
    const spy = vi
      .spyOn(process, "kill")
      .mockImplementation((pid, signal) => pid === child.pid || kill(pid, signal));
    onTestFinished(() => {
      spy.mockRestore();
      child.kill("SIGKILL");
    });
    return spy;
  };
  const echo = defineCommand({ name: "echo", argv: ["printenv", "SKEIN_DEVICES_GPU"] });
  const waitsFor = async (names: string, hung: ReturnType<typeof hang>) => {
    const job = await skein.submit(echo, null, { needs: { gpu: 2 } });
    const why = async () => (await skein.client.why(job.id, 0)).verdict;
    await expect.poll(why).toContain(`It is waiting for gpu ${names} on worker w`);
    const kills = hung.mock.calls.length;
    await expect.poll(() => hung.mock.calls.length).toBeGreaterThan(kills);
    expect(await why()).toContain("It is waiting for gpu");
    hung.mockRestore();
    expect(await skein.job(job.id).results()).toMatchObject([{ stdout: "a,b\n" }]);
  };

  const records = join(dataDir, "devices");
  mkdirSync(records);
  const earlier = randomBytes(8).toString("hex");
  writeFileSync(join(records, earlier), '{"gpu":["a"]}');
  const leftover = hang(earlier);
  const offer = { id: "w", devices: { gpu: ["a", "b"] }, version: "0.0.0" };
  await using _ = await startWorker({ ...offer, dataDir, masters: [url], token, log: silentLog });
  expect((await skein.run(echo, null, { needs: { gpu: 1 } })).stdout).toBe("b\n");
  await waitsFor("a", leftover);

  const { pid, cookie } = await skein.run(train, false);
  expect(readFileSync(join(records, String(cookie)), "utf8")).toBe('{"gpu":["a","b"]}');
  const stray = hang(String(cookie));
  process.kill(pid, "SIGKILL");
  await waitsFor("a,b", stray);
  await expect.poll(() => readdirSync(records)).toEqual([]);
});
