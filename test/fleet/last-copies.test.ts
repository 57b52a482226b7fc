/** A worker that has the last copy of a named file leaves, or loses its token (B14). */
import { existsSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { connect } from "../../src/sdk/index.ts";
import { Desk, listeningCluster } from "./desk.ts";
import { eventually } from "./fleet.ts";

test("`leave` refuses a last copy, `token end` names it, and a new invitation brings it back", async () => {
  const [cluster, b, c] = [await listeningCluster(), new Desk(), new Desk()];
  const line = async (id: string) => `${await cluster.invite()} --id ${id} --cpus 1 --port 0`;
  const workers = [await b.work(await line("b")), await c.work(await line("c"))];
  await eventually(async () => (await cluster.client.blobs()).workers.length === 2);
  await using skein = await connect({ url: cluster.master.url, dataDir: cluster.desk.dataDir });
  await skein.keep("model", await skein.put("x".repeat(300_000)));
  await Promise.all(workers.map(({ stop }) => stop()));

  await b.says("leave", 5, /Worker b may have the last copy[^]*--force/);
  expect(existsSync(join(b.dataDir, "joined"))).toBe(true);
  await b.says("leave --force", 0, "The token is revoked");
  await cluster.desk.says("token end c", 0, "Worker c may have the last copy");
  await c.work(await line("c"));
  await cluster.desk.says(`data get model ${join(c.home, "model")}`, 0);
});
