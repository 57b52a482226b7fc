// Assigned devices and the use of a worker, with real processes. The devices are made up.

import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { defineCommand, type Skein } from "skein";
import { afterAll, beforeAll, expect, test } from "vitest";
import { createProducer } from "skein/producer";
import { Random } from "../../simulator/random.ts";
import { Terminal } from "../../tools/terminal.ts";
import { ProcessCluster } from "../process-cluster.ts";

const terminal = await Terminal.open();
const file = (name: string) => join(terminal.project, name);
const read = (name: string) => (existsSync(file(name)) ? readFileSync(file(name), "utf8") : "");
let cluster: ProcessCluster;
let skein: Skein;

beforeAll(async () => {
  await terminal.write("env", `CUDA_VISIBLE_DEVICES=all\nIMPORTS=${file("imports")}\n`);
  const app = ["--app", join(import.meta.dirname, "device-tasks.ts"), "--env-file", file("env")];
  const workerArgs = ["--device", "gpu=a,b", "--device", "usb-key=k", "--memory", "4GiB", ...app];
  cluster = await ProcessCluster.start({ workers: 1, cpus: 4, workerArgs });
  skein = await cluster.connect();
});
afterAll(async () => {
  await skein.close();
  await cluster[Symbol.asyncDispose]();
  await terminal[Symbol.asyncDispose]();
});

async function typed(line: string): Promise<string> {
  return (await terminal.ok(line, { SKEIN_URL: cluster.url, SKEIN_TOKEN: cluster.token })).stdout;
}

const shell = (script: string, env = {}) =>
  defineCommand({ name: "sh", argv: ["sh", "-c", script], env });

test("a named task has its devices before the import, and frees them when it is suspended", async () => {
  expect(read("imports")).toBe("[]");
  await createProducer({ skein }).enqueue("train", true);
  await expect.poll(() => read("imports")).toBe("[][a,b]");
  expect(
    (await skein.run(shell("echo $SKEIN_DEVICES_GPU"), null, { needs: { gpu: 2 } })).stdout,
  ).toBe("a,b\n");
});

test("a command finds its devices or empty variables, whatever its job sets", async () => {
  const env = { CUDA_VISIBLE_DEVICES: "7", HIP_VISIBLE_DEVICES: "7" };
  const echo = shell(
    "echo ${CUDA_VISIBLE_DEVICES?}/${SKEIN_DEVICES_GPU?}/${SKEIN_DEVICES_USB_KEY?}/${HIP_VISIBLE_DEVICES?}",
    env,
  );
  expect((await skein.run(echo, null)).stdout).toBe("///-1\n");
  const needs = { gpu: 2, custom: { "usb-key": 1 } };
  expect((await skein.run(echo, null, { needs })).stdout).toBe("a,b/a,b/k/a,b\n");
});

test("the worker and each attempt show their devices, while it runs and after any end", async () => {
  const script = `[ $SKEIN_ATTEMPT = 2 ] && until [ -e ${file("seen")} ]; do sleep 0.05; done`;
  const job = await skein.submit(shell(script), null, {
    needs: { gpu: 2 },
    retry: { attempts: 2, backoff: "1ms" },
  });
  const shown = async () =>
    (await skein.client.task(job.id, 0)).attempts.map(({ devices }) => devices);
  await expect.poll(shown).toEqual([{ gpu: ["a", "b"] }, { gpu: ["a", "b"] }]);
  await terminal.write("seen", "");
  await job.result();
  expect(await typed(`skein task get ${job.id}/0`)).toMatch(
    /failed.*gpu a,b.*\n.*succeeded.*gpu a,b/,
  );
  expect(await typed("skein worker get w1")).toMatch(/devices +gpu a,b and usb-key k/);
});

test("a replica has its device until it is removed", async () => {
  await terminal.write(
    "model.mjs",
    `import { writeFileSync } from "node:fs";
    if (process.env.SKEIN_REPLICA) writeFileSync("${file("model")}", process.env.CUDA_VISIBLE_DEVICES);
    export const fetch = () => new Response();`,
  );
  await typed("skein serve model.mjs --needs gpu=1 --env CUDA_VISIBLE_DEVICES=7 --detach");
  await expect.poll(() => read("model")).not.toBe("");
  const { stdout } = await skein.run(shell("printf $SKEIN_DEVICES_GPU"), null, {
    needs: { gpu: 1 },
  });
  expect([read("model"), stdout].toSorted()).toEqual(["a", "b"]);
  await typed("skein service remove model");
});

test("no name is held twice while commands, slots, members and the worker are killed", async () => {
  const random = new Random(process.env["SKEIN_SEED"] ?? "1");
  // The kernel keeps each lock until the daemon has exited too.
  const locking = () =>
    shell(`cd ${terminal.project}; exec 9> lock-\${SKEIN_DEVICES_GPU:?}
      flock -n 9 || echo $SKEIN_DEVICES_GPU >> twice
      setsid sleep 600 > /dev/null 2>&1 &
      printf . >> starts; sleep 0.${random.between(0, 2)}
      [ $SKEIN_ATTEMPT$SKEIN_TASK = 10 ] && ${random.pick(["kill -9 $$", "kill -9 $PPID", ":"])}
      printf "$LOCAL_RANK $SKEIN_DEVICES_GPU $CUDA_VISIBLE_DEVICES"`);
  const options = { needs: { gpu: 1 }, retry: { attempts: 9, backoff: "1ms" } } as const;
  const gang = async () =>
    (await skein.map(locking(), [0, 1], { ...options, gang: true })).results();
  const gangs = Promise.all([gang(), gang()]);
  const tasks = Promise.all([1, 2, 3, 4, 5].map(() => skein.run(locking(), null, options)));
  await expect.poll(() => read("starts").length).toBeGreaterThan(random.between(1, 6));
  await cluster.killWorker("w1");
  cluster.startWorker("w1");
  for (const { stdout } of await tasks) expect(stdout).toMatch(/^ (a a|b b)$/);
  for (const members of await gangs)
    expect(members.map(({ stdout }) => stdout)).toEqual(["0 a a,b", "1 b a,b"]);
  expect(read("twice")).toBe("");
});

test("a shared slot and its worker show what they use beside what is reserved", async () => {
  const enqueue = () => createProducer({ skein }).enqueue("hold", file("measured"));
  const [{ jobId }] = await Promise.all([enqueue(), enqueue(), enqueue()]);
  await skein.submit(shell(`until [ -e ${file("measured")} ]; do :; done`), null);
  const slots = async () => (await skein.client.apps()).items[0]?.slots;
  await expect.poll(slots).toMatchObject([{ tasks: ["hold"], slot: { attempts: 3 }, advice: {} }]);
  const measured = async () => (await skein.client.worker("w1")).measured;
  await expect.poll(async () => (await measured())?.cpu).toBeGreaterThan(50);
  expect((await measured())?.memory).toBeGreaterThan(60_000);
  expect(await typed(`skein job get ${jobId}`)).toMatch(
    /One slot with 3 of 4 attempts used .* MiB[^]*--needs cpu=/,
  );
  expect(await typed("skein worker get w1")).toMatch(
    /cores of 3 reserved, and \d+ MiB of 1(\.0)? GiB/,
  );
  const headers = { authorization: `Bearer ${cluster.token}` };
  const metrics = await (await fetch(`${cluster.url}/metrics`, { headers })).text();
  expect(metrics).toContain('skein_worker_cores{pool="default",state="reserved"} 3\n');
  expect(metrics).toMatch(/skein_worker_memory_bytes\{pool="default",state="used"\} \d{8,9}\n/);
  await terminal.write("measured", "");
});
