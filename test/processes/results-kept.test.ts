/** A leader dies and loses its payloads after a result is uploaded, but before the outcome is recorded. */
import { DatabaseSync } from "node:sqlite";
import { copyFileSync, existsSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { expect, onTestFailed, test } from "vitest";
import type { Skein } from "skein";
import { startOldWorkers } from "../released/old-cluster.ts";
import { installRelease } from "../released/releases.ts";
import { gatedLarge, gatedOutput } from "./ledger-tasks.ts";
import { readLedger } from "./ledger.ts";
import { cli, ProcessCluster, until } from "./process-cluster.ts";
import { runScript } from "./user-shell.ts";

const withoutBlobs = { workers: 1, workerArgs: ["--data-max", "0"] };

test("a large result whose only copy died with the leader is brought by its worker; nothing runs again (A1, P3)", async () => {
  await using cluster = await ProcessCluster.start(withoutBlobs);
  onTestFailed(() => console.log(cluster.stderr));
  await using skein = await cluster.connect();
  const { ledger, gate } = at(cluster);
  const task = await skein.submit(gatedLarge, { gate, ledger });
  await loseAfterUpload(cluster);

  await cluster.startMaster();
  expect(await task.result()).toBe("large ".repeat(50_000));
  expect(readLedger(ledger).length).toBe(1);
  await until(() => keptBy(cluster).length === 0);
});

test("so is a command's output (K11)", async () => {
  await using cluster = await ProcessCluster.start(withoutBlobs);
  onTestFailed(() => console.log(cluster.stderr));
  await using skein = await cluster.connect();
  const { ledger, gate } = at(cluster);
  const task = await skein.submit(gatedOutput, { gate, ledger });
  await loseAfterUpload(cluster);

  await cluster.startMaster();
  const { outputs } = (await task.result()) as Outputs;
  expect(await textOf(skein, outputs["film"]?.hash ?? "")).toBe("frame ".repeat(50_000));
  expect(readLedger(ledger).length).toBe(1);
});

test("also when the worker died too: its next life brings what the one before it kept", async () => {
  await using cluster = await ProcessCluster.start(withoutBlobs);
  onTestFailed(() => console.log(cluster.stderr));
  await using skein = await cluster.connect();
  const { ledger, gate } = at(cluster);
  const task = await skein.submit(gatedLarge, { gate, ledger });
  await loseAfterUpload(cluster);
  await cluster.killWorker("w1");

  await cluster.startMaster();
  cluster.startWorker("w1");
  expect(await task.result()).toBe("large ".repeat(50_000));
  expect(readLedger(ledger).length).toBe(1);
});

test.for(["this version", "the first version"])(
  "a worker that keeps blobs delivers an unrecorded result that %s left in its folder",
  async (version) => {
    using first = version === "this version" ? undefined : installRelease("0.1.0");
    let installed = first?.cli ?? cli;
    await using cluster = await ProcessCluster.start({
      workers: 0,
      machines: !first,
      cli: () => installed,
    });
    onTestFailed(() => console.log(cluster.stderr));
    await startOldWorkers(cluster, ["w1"]);
    const { ledger, gate } = at(cluster);
    // Each version submits with its own SDK.
    const cwd = first?.project ?? cluster.dir;
    for (const file of ["ledger-tasks.ts", "ledger.ts"])
      copyFileSync(join(import.meta.dirname, file), join(cwd, file));
    writeFileSync(join(cwd, "one.ts"), 'export { gatedLarge } from "./ledger-tasks.ts";');
    writeFileSync(join(cwd, "input.ndjson"), `${JSON.stringify({ gate, ledger })}\n`);
    const submit = "skein map one.ts --input input.ndjson --detach";
    const { stdout: job, stderr } = await runScript(submit, { cli: installed, cluster, cwd });
    expect(job, stderr).toMatch(/^\w{16}\n$/);
    await loseAfterUpload(cluster);
    await cluster.killWorker("w1");
    expect(keptBy(cluster)).toHaveLength(first ? 1 : 0);

    installed = cli;
    await cluster.startMaster();
    cluster.startWorker("w1");
    await using skein = await cluster.connect();
    expect(await skein.job(job.trim()).results()).toEqual(["large ".repeat(50_000)]);
    expect(readLedger(ledger).length).toBe(1);
  },
);

interface Outputs {
  readonly outputs: Readonly<Record<string, { readonly hash: string }>>;
}

function at(cluster: ProcessCluster): { readonly ledger: string; readonly gate: string } {
  return { ledger: join(cluster.dir, "ledger"), gate: join(cluster.dir, "gate") };
}

/**
 * Opens the gate while the journal is locked, so that the payload is stored but the outcome is not. Then
 * kills the master and deletes its payloads.
 */
async function loseAfterUpload(cluster: ProcessCluster): Promise<void> {
  const { ledger, gate } = at(cluster);
  await until(() => readLedger(ledger).length === 1);
  const payloads = join(cluster.masters[0]?.own ?? "", "payloads");
  const before = new Set(storedIn(payloads));
  const journal = new DatabaseSync(join(cluster.dir, "journal.db"), { timeout: 10_000 });
  try {
    journal.exec("BEGIN IMMEDIATE");
    writeFileSync(gate, "");
    await until(() => storedIn(payloads).some((name) => !before.has(name)));
    // Unrecorded reports are spooled, so a spool file shows that the upload succeeded and the report exists.
    await until(() => existsSync(join(cluster.workerDir("w1"), "spool.skein")));
    await cluster.killMaster();
    rmSync(payloads, { recursive: true });
    journal.exec("ROLLBACK");
  } finally {
    journal.close();
  }
}

function storedIn(payloads: string): string[] {
  const names = readdirSync(payloads, { recursive: true, withFileTypes: true });
  return names.filter((one) => one.isFile() && one.name.length > 65).map(({ name }) => name);
}

function keptBy(cluster: ProcessCluster): string[] {
  return readdirSync(join(cluster.workerDir("w1"), "results"));
}

async function textOf(skein: Skein, hash: string): Promise<string> {
  return Buffer.from(await skein.client.payload(hash)).toString("utf8");
}
