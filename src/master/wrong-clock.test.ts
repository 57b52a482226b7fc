// A real master that boots with a wall clock that is a year ahead.

import { rmSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { silentLog } from "../lib/log.ts";
import { newFolder } from "./listening.fixture.ts";
import { startMaster } from "./master.ts";

const yearMs = 365 * 24 * 3_600_000;

/** Starts the master, sends it one request about a name, and stops it. Returns the status. */
async function bootAnd(dataDir: string, path: string, body?: string): Promise<number> {
  await using master = await startMaster({ dataDir, port: 0, log: silentLog });
  const headers = { authorization: `Bearer ${master.token}`, "content-type": "application/json" };
  const put = body !== undefined && { method: "PUT", body };
  return (await fetch(`${master.url}/v1/data/${path}`, { headers, ...put })).status;
}

test.each(["its own readings", "only the journal"])(
  "a name outlasts boots with a wrong clock, if the master has %s",
  async (has) => {
    const dataDir = newFolder();
    expect(await bootAnd(dataDir, "model?for=90d", "1")).toBeLessThan(300);
    if (has === "only the journal") rmSync(join(dataDir, "masters", "m1", "clock"));
    onTestFinished(() => void vi.useRealTimers());
    vi.useFakeTimers({ toFake: ["Date"], now: Date.now() + yearMs, shouldAdvanceTime: true });
    for (const name of ["one", "two"]) expect(await bootAnd(dataDir, name, "1")).toBeLessThan(300);
    vi.useRealTimers();
    expect(await bootAnd(dataDir, "model")).toBe(200);
  },
  60_000,
);
