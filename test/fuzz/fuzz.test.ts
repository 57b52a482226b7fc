// No request can poison the journal (J9).

import { expect, test } from "vitest";
import { cli, ProcessCluster } from "../processes/process-cluster.ts";
import { startOldWorkers } from "../released/old-cluster.ts";
import { installRelease } from "../released/releases.ts";
import { changing, Fuzzer } from "./fuzzer.ts";
import { startEchoApp } from "../processes/echo-app.ts";
import { testSeed } from "../tools/seed.ts";

/** A task that pauses a limit for much longer than the test runs. */
const throttled = `(_, ctx) => {
  const provider = defineLimit({ name: "provider", concurrency: 1 });
  const call = () => { throw ctx.retryAfter("12h", { pause: provider }); };
  return ctx.step("call", call, { uses: [provider] });
}`;

test("after odd requests to every changing route, a restarted master has the same state", async () => {
  await using cluster = await ProcessCluster.start({ workers: 2, cpus: 4 });
  await startEchoApp(cluster, "w3", ["a", "b", "constructor"], throttled);
  // Only a lost worker, and an app or a subscription without workers, can be removed.
  await startEchoApp(cluster, "w4", ["old"], undefined, "retired", "paid");
  await cluster.killWorker("w4");
  await using skein = await cluster.connect();
  const stateOfW4 = async () =>
    (await skein.client.workers()).items.find(({ id }) => id === "w4")?.state;
  await expect.poll(stateOfW4).toBe("lost");
  const pauses = async () =>
    (await skein.client.limits()).items.find(({ name }) => name === "provider")?.pauses;
  await skein.client.enqueue({ jobs: [{ task: "a", input: null }] });
  await expect.poll(pauses).toBe(1);
  // The task that lends its task token must run on w1.
  await skein.client.cordonWorker("w3");
  const fuzzer = new Fuzzer(cluster, testSeed);
  // A lone master has nobody to step down for, and a what-if changes nothing.
  const wanted = changing
    .map(([name]) => name)
    .filter((name) => !["stepDown", "whatIf"].includes(name));
  await fuzzer.run(8, wanted);
  expect([...fuzzer.faults, ...cluster.errors]).toEqual([]);
  expect(wanted.filter((name) => !fuzzer.accepted.has(name))).toEqual([]);
  expect(await pauses()).toBe(0);
});

test("the fuzzer finds the fault of 0.6.0", async () => {
  using old = installRelease("0.6.0");
  await using cluster = await ProcessCluster.start({ workers: 0, cpus: 4, cli: () => old.cli });
  await startOldWorkers(cluster, ["w1", "w2"]);
  const fuzzer = new Fuzzer(cluster, 1);
  await fuzzer.run(3);
  expect(fuzzer.faults.join("\n")).toMatch(/changed or lost|does not start/);
});

test.each<[string, string]>([
  ["half an emoji", `${"Weekly report, ".repeat(4)}🎉`.slice(0, -1)],
  ["a byte order mark", `\ufeff${"Weekly report, ".repeat(14)}`],
])("a cluster that 0.6.0 cannot start because of %s starts again, whole", async (_, text) => {
  using old = installRelease("0.6.0");
  let current = old.cli;
  await using cluster = await ProcessCluster.start({ workers: 0, cli: () => current });
  const code = { kind: "command", argv: ["true"] } as const;
  const spec = { task: "report", code, needs: { preferred: { dataset: text } } };
  const submit = async () => {
    const headers = {
      authorization: `Bearer ${cluster.token}`,
      "content-type": "application/json",
    };
    const body = JSON.stringify({ spec, inputs: [null], key: text });
    const response = await fetch(`${cluster.url}/v1/jobs`, { method: "POST", headers, body });
    return ((await response.json()) as { id: string }).id;
  };
  const job = await submit();
  await cluster.stopMaster();
  await expect(cluster.startMaster()).rejects.toThrow(/has digest/);

  current = cli;
  await cluster.startMaster();
  await cluster.stopMaster();
  await cluster.startMaster();
  expect(await submit()).toBe(job);
  cluster.startWorker("w1");
  await using skein = await cluster.connect();
  await expect.poll(async () => (await skein.client.job(job)).state).toBe("succeeded");
});
