// Runs examples/documents through faults, and audits it by the provider's ledger and the service's own files.

import { spawn, type ChildProcess } from "node:child_process";
import { once } from "node:events";
import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { expect, test } from "vitest";
import { endProcess, ProcessCluster, until } from "../process-cluster.ts";

const [documents, chunksEach] = [200, 35];
const small = ["ada", "bob", "cyd"];

/** The first word of each chunk identifies it. */
const chunksOf = (path: string) =>
  Array.from({ length: chunksEach }, (_, n) => `${path}/${n}${" word".repeat(39)}`);

async function startService() {
  const stack = new AsyncDisposableStack();
  const cluster = stack.use(await ProcessCluster.start({ masters: 2, workers: 0 }));
  const [ledgerFile, root] = [join(cluster.dir, "ledger"), join(cluster.dir, "documents")];
  writeFileSync(ledgerFile, "");
  const start = async (file: string, env: object) => {
    const path = fileURLToPath(new URL(`../../../examples/documents/${file}`, import.meta.url));
    const child = spawn(process.execPath, [path], {
      env: { ...process.env, PORT: "0", ...env },
      stdio: ["ignore", "pipe", "inherit"],
    });
    stack.defer(() => endProcess(child, "SIGKILL"));
    return { child, url: String(await once(child.stdout, "data")).trim() };
  };
  const provider = await start("provider.ts", { PROVIDER_LEDGER: ledgerFile });
  const settings = {
    SKEIN_URL: cluster.urls.join(),
    SKEIN_TOKEN: await cluster.appToken("documents"),
    PROVIDER_URL: provider.url,
    DOCUMENTS_DIR: root,
  };
  const ledger = (): { path: string; outcome: string; texts: string[] }[] =>
    JSON.parse(`[${readFileSync(ledgerFile, "utf8").split("\n").slice(0, -1).join()}]`);
  return {
    cluster,
    ledger,
    batches: () => ledger().filter((one) => one.path === "/embed" && one.outcome === "charged"),
    files: (customer: string) =>
      existsSync(join(root, customer)) ? readdirSync(join(root, customer)) : [],
    startServer: (COMMIT: string) => start("server.ts", { ...settings, COMMIT }),
    [Symbol.asyncDispose]: () => stack.disposeAsync(),
  };
}

async function upload({ url }: { url: string }, path: string): Promise<void> {
  const body = chunksOf(path).join("\n");
  expect((await fetch(`${url}/${path}`, { method: "PUT", body })).status).toBe(202);
}

test("the provider sees its limits kept and each chunk paid once, through kills, a failover and a deploy", async () => {
  await using service = await startService();
  const { cluster, ledger, batches, files, startServer } = service;
  const reaches = (share: number) =>
    until(() => batches().length * 50 >= share * documents * chunksEach, 120_000);
  // A kill is worth most while the provider works on a batch that it has charged.
  const killInMidRequest = async (...servers: { child: ChildProcess }[]) => {
    const before = batches().length;
    await until(() => batches().length > before, 120_000);
    await Promise.all(servers.map(({ child }) => endProcess(child, "SIGKILL")));
  };
  let servers = await Promise.all([startServer("v1"), startServer("v1")]);
  const huge = Array.from({ length: documents }, (_, n) => `huge/d${n}`);
  await Promise.all(huge.map((path) => upload(servers[0], path)));

  await reaches(0.05);
  const paidAtUpload = batches().length;
  await Promise.all(small.map((customer) => upload(servers[1], `${customer}/d0`)));
  await until(() => small.every((customer) => files(customer).length === 3), 120_000);
  const waited = batches().length - paidAtUpload;

  await killInMidRequest(...servers);
  servers = await Promise.all([startServer("v1"), startServer("v1")]);
  await reaches(0.5);
  await (await cluster.leader()).kill();
  await reaches(0.6);
  const deployed = await startServer("v2");
  await Promise.all(servers.map(({ child }) => endProcess(child, "SIGTERM")));
  await until(() => files("huge").length === 3 * documents, 120_000);

  const paths = [...huge, ...small.map((customer) => `${customer}/d0`)];
  const paid = (path: string) =>
    ledger().flatMap((one) => (one.path === path && one.outcome === "charged" ? one.texts : []));
  const count = (outcome: string) => ledger().filter((one) => one.outcome === outcome).length;
  const full = batches().filter(({ texts }) => texts.length === 50).length;
  console.info({
    batches: batches().length,
    full,
    repeated: count("repeated"),
    paidAtUpload,
    waited,
  });
  expect(count("rejected")).toBe(0);
  expect(paid("/embed").toSorted()).toEqual(paths.flatMap(chunksOf).toSorted());
  expect(paid("/summarize").toSorted()).toEqual(paths.map((path) => chunksOf(path)[0]).toSorted());
  expect(count("repeated")).toBeGreaterThan(0);
  expect(full / batches().length).toBeGreaterThanOrEqual(0.9);
  expect(waited).toBeLessThan((batches().length - paidAtUpload) / 2);

  const erased = await fetch(`${deployed.url}/ada`, { method: "DELETE" });
  expect(await erased.json()).toEqual({ copiesExpireAt: expect.any(String) });
  expect([files("ada"), files("bob").length]).toEqual([[], 3]);
  await using skein = await cluster.connect();
  const jobsOf = async (tenant: string) =>
    (await skein.client.jobs({ filter: `tenant:${tenant}` })).items;
  expect(await jobsOf("ada")).toEqual([]);
  const tasks = (await jobsOf("bob")).map(({ task }) => task);
  expect(tasks.toSorted()).toEqual(["bill", "embed", "index", "ingest"]);
}, 300_000);
