// A real master that boots with a wall clock that is wrong by a year.

import { rmSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { silentLog } from "../lib/log.ts";
import { skipAhead, unknownToken } from "./api/tokens/holders.fixture.ts";
import { newFolder } from "./listening.fixture.ts";
import { startMaster } from "./master.ts";

const yearMs = 365 * 24 * 3_600_000;

function untilLeads({ url }: { readonly url: string }): Promise<boolean> {
  return vi.waitUntil(async () => (await fetch(`${url}/leaderz`)).ok, { timeout: 30_000 });
}

/** Starts the master, sends it one request about a name, and stops it. Returns the status. */
async function bootAnd(dataDir: string, path: string, body?: string): Promise<number> {
  await using master = await startMaster({ dataDir, port: 0, log: silentLog });
  const headers = { authorization: `Bearer ${master.token}`, "content-type": "application/json" };
  const put = body !== undefined && { method: "PUT", body };
  await untilLeads(master);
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

test("a name that is kept after a boot with a clock that is behind lasts as long as was asked", async () => {
  const dataDir = newFolder();
  await bootAnd(dataDir, "other", "1");
  onTestFinished(() => void vi.useRealTimers());
  vi.useFakeTimers({ toFake: ["Date"], now: Date.now() - yearMs, shouldAdvanceTime: true });
  expect(await bootAnd(dataDir, "model?for=90d", "1")).toBeLessThan(300);
  vi.useRealTimers();
  expect(await bootAnd(dataDir, "model")).toBe(200);
}, 60_000);

test("a jump ahead tells no worker or gateway to exit, and says why a name is hidden", async () => {
  await using master = await startMaster({ dataDir: newFolder(), port: 0, log: silentLog });
  await untilLeads(master);
  const ask = async (path: string, token: string, more: RequestInit = {}) => {
    const headers = { authorization: `Bearer ${token}`, "content-type": "application/json" };
    return (await fetch(`${master.url}/v1/${path}`, { headers, ...more })).json();
  };
  const holders = (["worker", "gateway"] as const).map((role) => ({ role, ...unknownToken() }));
  for (const { role, hash } of holders) {
    const body = JSON.stringify({ name: role, role, hash, forMs: yearMs / 4 });
    expect(await ask("tokens", master.token, { method: "POST", body })).toMatchObject({ role });
  }
  await ask("data/model?for=90d", master.token, { method: "PUT", body: "1" });
  skipAhead(yearMs);
  for (const { text } of holders) {
    const refusal = await ask("whoami", text);
    expect(refusal).toMatchObject({ status: 401 });
    expect(refusal).not.toHaveProperty("ended");
  }
  expect(await ask("data/model", master.token)).toMatchObject({
    status: 404,
    hint: expect.stringContaining("If the master's clock is wrong"),
  });
}, 60_000);
