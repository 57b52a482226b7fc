// A real application that a job crashes again and again. It takes three delays of a suspect, so it is slow.

import { spawn, type ChildProcess } from "node:child_process";
import { fileURLToPath } from "node:url";
import { expect, onTestFinished, test } from "vitest";
import { Stage, watched } from "./stage.ts";

const program = fileURLToPath(new URL("crashing.mjs", import.meta.url));

test("a job that crashes its application fails, and its neighbours succeed", async () => {
  await using stage = await Stage.start();
  const app = await stage.newApp("shop");
  const env = { ...process.env, SKEIN_URL: app.url, SKEIN_TOKEN: app.token };
  let child: ChildProcess | undefined;
  let crashes = 0;
  const supervise = () => {
    child = spawn(process.execPath, [program], { env, stdio: "inherit" });
    child.on("exit", () => (crashes++, supervise()));
  };
  supervise();
  onTestFinished(() => void child?.removeAllListeners("exit").kill("SIGKILL"));
  const apps = async () => (await stage.admin.apps()).items.length;
  await expect.poll(apps, { timeout: 30_000 }).toBe(1);

  const { jobs } = watched(app);
  const ids = ["before", "bad", "after"];
  await jobs.enqueueMany(ids.map((id) => ({ task: "work", id, input: id })));
  const ends = await Promise.allSettled(ids.map((id) => jobs.job("work", id).result()));
  expect(ends).toMatchObject([
    { value: 3 },
    { reason: { message: expect.stringContaining("workers died while running it") } },
    { value: 3 },
  ]);
  expect(crashes).toBe(5);
}, 120_000);
