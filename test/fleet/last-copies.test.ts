/** A worker that has the last copy of a named file leaves, is idle, or loses its token (B14). */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { createClient } from "../../src/client/index.ts";
import { httpTransportBy } from "../../src/link/http-transport.ts";
import { connect } from "../../src/sdk/index.ts";
import { dialerFor } from "../../src/sdk/locate.ts";
import { Desk, listeningCluster } from "./desk.ts";
import { eventually } from "./fleet.ts";

test("`leave` refuses a last copy, `token revoke` names it, and a new invitation brings it back", async () => {
  const [cluster, b, c] = [await listeningCluster(), new Desk(), new Desk()];
  const line = async (id: string) => `${await cluster.invite()} --id ${id} --cpus 1 --port 0`;
  const workers = [await b.work(await line("b")), await c.work(await line("c"))];
  await eventually(async () => (await cluster.client.blobs()).workers.length === 2);
  await using skein = await connect({ url: cluster.master.url, dataDir: cluster.desk.dataDir });
  await skein.keep("model", await skein.put("x".repeat(300_000)));
  await Promise.all(workers.map(({ stopAtOnce }) => stopAtOnce()));

  await b.says("leave", 5, /Worker b may have the last copy[^]*--force/);
  expect(existsSync(join(b.dataDir, "joined"))).toBe(true);
  await b.says("leave --force", 0, "The token is revoked");
  await cluster.desk.says("token revoke c", 0, "Worker c may have the last copy");
  await c.work(await line("c"));
  await cluster.desk.says(`data get model ${join(c.home, "model")}`, 0);
});

test("idle workers exit only when their blobs are elsewhere, also with a shared token", async () => {
  const [cluster, b, c] = [await listeningCluster(), new Desk(), new Desk()];
  const SKEIN_WORKER_TOKEN = await cluster.token("token create nodes --role worker --shared");
  const env = { SKEIN_URL: cluster.address, SKEIN_WORKER_TOKEN, SKEIN_HOSTNAME: "c" };
  const flags = "--cpus 1 --port 0 --idle-exit 8s";
  const joined = await b.work(`${await cluster.invite()} --id b ${flags}`, { SKEIN_HOSTNAME: "b" });
  const shared = c.skein(`worker --id c ${flags}`, env);
  await eventually(async () => (await cluster.client.blobs()).workers.length === 2);
  const outsider = createClient({
    masters: [`https://${cluster.address}`],
    token: SKEIN_WORKER_TOKEN,
    transport: httpTransportBy(dialerFor(SKEIN_WORKER_TOKEN, c.dataDir)),
  });
  await expect(outsider.drainWorker("b")).rejects.toMatchObject({ code: "forbidden" });
  await using skein = await connect({ url: cluster.master.url, dataDir: cluster.desk.dataDir });
  await skein.keep("model", await skein.put("x".repeat(300_000)));

  expect([await joined.ended, (await shared).code]).toEqual([0, 0]);
  expect((await shared).stderr).toContain("other machines get this worker's data");
  const states = async () => (await cluster.client.workers()).items.map(({ state }) => state);
  await expect.poll(states).toEqual(["gone", "gone"]);
  await cluster.desk.says(`data get model ${join(c.home, "model")}`, 0);
});

test("a worker that never reaches a leader exits with a failure when it has been idle", async () => {
  const [cluster, desk] = [await listeningCluster(), new Desk()];
  const SKEIN_TOKEN = await cluster.token("token create w1 --role worker");
  await cluster.stop();
  const env = { SKEIN_URL: cluster.address, SKEIN_TOKEN };
  const { code, stderr } = await desk.skein("worker --id w1 --idle-exit 1s --log-format text", env);
  expect(stderr).toContain("it never reached a leader");
  expect(code).toBe(7);
});
