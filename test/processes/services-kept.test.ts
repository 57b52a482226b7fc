// Services outlast what operators do to the cluster around them: a drain, and a backup that is restored elsewhere.

import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, test } from "vitest";
import { at, Said, skein } from "../faults/tools.ts";
import { ProcessCluster } from "./process-cluster.ts";

const module = `export default { fetch: () => new Response("from the bundle") };`;
const server = `
  const text = require("node:fs").readFileSync("page.txt") + process.env.SECRET;
  require("node:http").createServer((_, response) => response.end(text)).listen(process.env.PORT);`;

async function succeeds(cluster: ProcessCluster, ...args: readonly string[]): Promise<string> {
  const { child, stdout, stderr } = await skein(cluster, ...args);
  expect(child.exitCode, stderr).toBe(0);
  return stdout + stderr;
}

async function startGateway(cluster: ProcessCluster) {
  const said = new Said(["gateway", "--master", cluster.url, "--port", "0"], at(cluster));
  await using program = await cluster.connect();
  const [gateway] = (await program.client.gateways({ waitMs: 60_000 })).items;
  return {
    get: async (path: string) => (await fetch(`${gateway?.localUrl}${path}`)).text(),
    async [Symbol.asyncDispose]() {
      said.child.kill("SIGKILL");
      await said.ended();
    },
  };
}

test("services move off a drained worker, and a backup has their code but not their secrets", async () => {
  await using cluster = await ProcessCluster.start({ workers: 1 });
  await using gateway = await startGateway(cluster);
  const { get } = gateway;
  const app = join(cluster.dir, "app");
  mkdirSync(app);
  const files = { "site.mjs": module, "server.cjs": server, "page.txt": "from the folder, " };
  for (const [name, text] of Object.entries(files)) writeFileSync(join(app, name), text);
  await succeeds(cluster, "serve", join(app, "site.mjs"), "--route", "/site");
  expect(await get("/site")).toBe("from the bundle");
  const shop = ["--name", "shop", "--route", "/shop", "--env", "SECRET=one", "--dir", app];
  await succeeds(cluster, "serve", ...shop, "--", process.execPath, "server.cjs");
  expect(await get("/shop")).toBe("from the folder, one");
  rmSync(app, { recursive: true });

  cluster.startWorker("w2");
  await cluster.workersActive(2);
  expect(await succeeds(cluster, "worker", "drain", "w1", "--wait")).toContain("safe to remove");
  await cluster.killWorker("w1");
  expect([await get("/site"), await get("/shop")]).toEqual([
    "from the bundle",
    "from the folder, one",
  ]);

  const [file, dir] = [join(cluster.dir, "cluster.backup"), join(cluster.dir, "restored")];
  await succeeds(cluster, "backup", file);
  expect(await new Said(["restore", file, "--data", dir]).ended()).toBe(0);
  await using next = await ProcessCluster.start({ workers: 0, dir });
  // The restored cluster takes the old worker to be gone as soon as another process has its id.
  next.startWorker("w2");
  await next.workersActive(1);
  await using nextGateway = await startGateway(next);
  await using program = await next.connect();
  const site = await program.client.waitForVersion("site", 1, { waitMs: 60_000 });
  expect([site.done, await nextGateway.get("/site")]).toEqual([true, "from the bundle"]);
  expect(await succeeds(next, "why", "shop")).toContain("skein service set shop --env SECRET");
  await succeeds(next, "service", "set", "shop", "--env", "SECRET=two");
  expect(await nextGateway.get("/shop")).toBe("from the folder, two");
});
