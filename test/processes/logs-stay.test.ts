import { existsSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Skein } from "skein";
import { expect, test } from "vitest";
import { ProcessCluster, until } from "./process-cluster.ts";

const job = (script: string, inputs: readonly unknown[]) => ({
  spec: { task: "say", code: { kind: "command" as const, argv: ["sh", "-c", script] } },
  inputs: [...inputs],
});

/** Returns a log's text and its notices about missing output. */
async function read(skein: Skein, id: string, options: { follow?: boolean; tail?: number } = {}) {
  let text = "";
  let missing = "";
  for await (const record of skein.client.logs(id, 0, { attempt: 1, ...options })) {
    if (record.missing) missing += Buffer.from(record.bytes).toString();
    else text += Buffer.from(record.bytes).toString();
  }
  return { text, missing };
}

/** All that the worker's segments of short logs hold. */
function onDisk(cluster: ProcessCluster): string {
  const folder = join(cluster.dir, "workers", "w1", "logs", "short");
  const names = existsSync(folder) ? readdirSync(folder) : [];
  return names.map((name) => readFileSync(join(folder, name), "latin1")).join("");
}

async function keptBy(cluster: ProcessCluster, id: string): Promise<number> {
  const ask = encodeURIComponent(JSON.stringify({ job: id, task: 0, attempt: 1, from: 0 }));
  const answers = await Promise.all(
    cluster.masters
      .filter(({ lives }) => lives)
      .map(({ url }) =>
        fetch(`${url}/v1/peer/logs?ask=${ask}`, {
          headers: { authorization: `Bearer ${cluster.token}` },
        }),
      ),
  );
  return answers.filter(({ ok }) => ok).length;
}

test("a worker that starts again pushes what its predecessor had not pushed", async () => {
  await using cluster = await ProcessCluster.start({ workers: 1, masters: 2 });
  await using skein = await cluster.connect();
  const { id } = await skein.client.submit(job("sleep 1; echo late; sleep 600", [1]));
  await until(async () => (await skein.client.task(id, 0)).state === "running");
  // Without masters, the worker cannot push the output.
  for (const master of cluster.masters) await master.kill();
  await until(() => onDisk(cluster).includes("late"));
  await cluster.killWorker("w1");
  await cluster.startMasters();
  cluster.startWorker("w1");
  await until(async () => (await keptBy(cluster, id)) === 2);
  expect((await read(skein, id)).text).toBe("late\n");
});

test("many tasks that print a line each make a few pushes, and every line is kept", async () => {
  await using cluster = await ProcessCluster.start({ workers: 2, cpus: 2 });
  await using skein = await cluster.connect();
  const count = 2_000;
  const inputs = Array.from({ length: count }, (_, n) => n);
  const { id } = await skein.client.submit(job("echo here", inputs));
  await until(async () => (await skein.client.job(id)).ended !== null, 120_000);
  const found = new Set<number>();
  await until(async () => {
    let cursor: string | null = null;
    do {
      const page = await skein.client.jobLogs(id, {
        limit: count / 2,
        ...(cursor === null ? {} : { cursor }),
      });
      for (const { task } of page.items) found.add(task);
      cursor = page.nextCursor;
    } while (cursor !== null);
    return found.size === count;
  });
});

test("who follows a job's log by cursor has every line, though a worker is killed and starts again", async () => {
  await using cluster = await ProcessCluster.start({ workers: 2, masters: 2, cpus: 2 });
  await using skein = await cluster.connect();
  const gate = join(cluster.dir, "gate");
  const count = `i=0; while [ ! -e ${gate} ]; do echo $i; i=$((i+1)); sleep 0.05; done; printf end`;
  const { id } = await skein.client.submit(job(count, [0, 1]));
  const lines = new Map<string, string>();
  let cursor: string | undefined;
  const hears = (heard: (said: readonly string[]) => boolean) =>
    until(async () => {
      const page = await skein.client.jobLogs(id, { limit: 100, ...(cursor && { cursor }) });
      ({ cursor } = page);
      for (const one of page.items) {
        lines.set(one.id, `${one.task}.${one.attempt} ${one.text}`);
      }
      return heard([...lines.values()]);
    }, 60_000);

  await hears((said) => said.includes("0.1 20") && said.includes("1.1 20"));
  const { worker } = await skein.client.task(id, 0);
  await cluster.killWorker(worker ?? "");
  cluster.startWorker(worker ?? "");
  await hears((said) => said.includes("0.2 20"));
  writeFileSync(gate, "");
  await hears((said) => said.filter((line) => line.endsWith(" end")).length === 2);
  // Each attempt's numbers arrived without gaps or duplicates.
  for (const attempt of ["0.1", "0.2", "1.1", "1.2"]) {
    const said = [...lines.values()].filter((line) => line.startsWith(`${attempt} `));
    const numbers = said.filter((line) => !line.endsWith(" end"));
    expect(numbers).toEqual(numbers.map((_, n) => `${attempt} ${n}`));
  }
});
