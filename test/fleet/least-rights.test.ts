// The narrow roles must still cover everything that a real worker and the SDK do.

import { mkdtemp, rm } from "node:fs/promises";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { connect } from "skein";
import { expect, onTestFinished, test } from "vitest";
import { createClient } from "../../src/client/client.ts";
import { silentLog as log } from "../../src/lib/log.ts";
import { version } from "../../src/lib/version.ts";
import { unknownToken } from "../../src/master/api/tokens/holders.fixture.ts";
import { startMaster } from "../../src/master/master.ts";
import { startWorker } from "../../src/worker/worker.ts";
import { length, twice } from "./least-rights-tasks.ts";

test("a submitter and a worker pass code, large values, results and logs without one refusal", async () => {
  const dataDir = await mkdtemp(join(tmpdir(), "skein-rights-"));
  onTestFinished(() => rm(dataDir, { recursive: true, force: true }));
  await using master = await startMaster({ dataDir, port: 0, log });
  const masters = [master.url];
  const admin = createClient({ masters, token: master.token });
  const [ci, w1] = [unknownToken(), unknownToken()];
  await admin.makeToken({ hash: ci.hash, name: "ci", role: "submitter" });
  await admin.makeToken({ hash: w1.hash, name: "w1", role: "worker" });
  const own = { id: "w1", dataDir: join(dataDir, "w1"), token: w1.text };
  await using _worker = await startWorker({ ...own, masters, version, log });
  await using skein = await connect({ url: master.url, token: ci.text });

  const first = await skein.map(twice, ["x".repeat(300_000), ...Array<string>(199).fill("x")]);
  const second = await skein.map(twice, first.outputs);
  expect(await skein.run(length, second.outputs)).toBe(4 * 300_199);
  const lines = async () => (await admin.jobLogs(second.id, { limit: 1_000 })).items.length;
  await expect.poll(lines).toBe(200);
  const headers = { authorization: `Bearer ${ci.text}` };
  const metrics = await (await fetch(`${master.url}/metrics`, { headers })).text();
  expect(metrics).toContain("# TYPE skein_auth_failures_total");
  expect(metrics).not.toContain("skein_auth_failures_total{");

  // The second call is what a client sends after a lost response.
  const leaving = createClient({ masters, token: ci.text });
  await leaving.leave();
  await leaving.leave();
  await expect(leaving.whoami()).rejects.toThrow("ci revoked this token");
});
