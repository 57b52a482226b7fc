import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, onTestFinished, test, vi } from "vitest";
import { silentLog } from "../../lib/log.ts";
import { Dialer } from "../../lib/tls/dialer.ts";
import { fakeCluster, problem } from "../fakes.fixture.ts";
import { watchTokenFile } from "./token-file.ts";
import { tokenFileOf } from "./variables.ts";

test("a replaced token stops its process only when no master accepts the old one", async () => {
  const dir = mkdtempSync(join(tmpdir(), "skein-token-"));
  onTestFinished(() => rmSync(dir, { recursive: true }));
  const file = join(dir, "token");
  writeFileSync(file, "\ufeffnew\r\n", "utf16le");
  const refusal = problem("unauthorized", "Unknown token.");
  let response: object = { name: "workers", role: "worker", masters: [] };
  await using outsider = await fakeCluster({ "GET /v1/whoami": () => refusal });
  await using master = await fakeCluster({ "GET /v1/whoami": () => response });
  const stop = vi.fn();
  const cluster = { masters: [outsider.url, master.url], token: "old", dialer: new Dialer() };
  const env = { SKEIN_TOKEN_FILE: join(dir, "missing"), SKEIN_WORKER_TOKEN_FILE: file };
  const options = { ...cluster, file: tokenFileOf("worker", undefined, env), log: silentLog };
  using watch = watchTokenFile({ ...options, intervalMs: 1 }, stop);

  await expect.poll(() => master.requests.length).toBeGreaterThan(2);
  expect(watch.hasStopped).toBe(false);
  response = refusal;
  await expect.poll(() => watch.hasStopped).toBe(true);
  expect(stop).toHaveBeenCalledOnce();
});
