// If the data directory is replaced by an older copy, jobs that the cluster has forgotten are not confused
// with new ones. If a worker is renamed, its finished work does not run again.

import {
  cpSync,
  existsSync,
  mkdtempSync,
  readdirSync,
  readFileSync,
  rmSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { afterEach, beforeEach, expect, test } from "vitest";
import { Said } from "../faults/tools.ts";
import { until } from "../processes/tools.ts";

let dir: string;
let data: string;
let started: Said[];
beforeEach(() => {
  dir = mkdtempSync(join(tmpdir(), "skein-older-copy-"));
  data = join(dir, "data");
  started = [];
});
afterEach(async () => {
  await Promise.all(started.map(kill));
  rmSync(dir, { recursive: true });
});

async function start(...args: readonly string[]): Promise<Said> {
  const said = new Said([...args, "--json"]);
  started.push(said);
  await said.says(/"ready":true/);
  return said;
}

async function kill(said: Said): Promise<void> {
  said.child.kill("SIGKILL");
  await said.ended();
}

const startMaster = (port = "0") => start("master", "--data", data, "--port", port);
const portOf = ({ stdout }: Said) => new URL((JSON.parse(stdout) as { url: string }).url).port;

/** Starts a worker with its own data directory, as on another machine. */
function startWorker(master: Said, id: string): Promise<Said> {
  const where = [
    "--url",
    `http://127.0.0.1:${portOf(master)}`,
    "--token-file",
    join(data, "token"),
  ];
  return start("worker", "--data", join(dir, "worker"), "--id", id, ...where);
}

async function skein(...args: readonly string[]): Promise<string> {
  const said = new Said(args, { SKEIN_DATA: data });
  expect([await said.ended(), said.stderr]).toEqual([0, expect.any(String)]);
  return said.stdout.trim();
}

/** A command that records each start in `<name>.runs` and exits once `<name>.go` exists. */
function gated(name: string, says: string): readonly string[] {
  const [runs, go] = [join(dir, `${name}.runs`), join(dir, `${name}.go`)];
  const wait = `until [ -e ${go} ]; do sleep 0.02; done`;
  const script = `echo x >> ${runs}; echo STARTED >&2; ${wait}; echo ${says}`;
  return ["sh", "-c", script];
}

async function endsWithoutMaster(name: string, master: Said, worker: string): Promise<void> {
  await until(() => existsSync(join(dir, `${name}.runs`)));
  await kill(master);
  writeFileSync(join(dir, `${name}.go`), "");
  const spool = join(dir, "worker", "workers", worker, "spool.skein");
  await until(() => existsSync(spool) && readFileSync(spool).includes("report"));
}

test("after an older copy is put back, a new job gets no other job's outcome, and who waits is told", async () => {
  let master = await startMaster();
  const port = portOf(master);
  const worker = await startWorker(master, "w1");
  await skein("run", "--", "echo", "first");
  await kill(master);
  cpSync(data, join(dir, "copy"), { recursive: true });

  master = await startMaster(port);
  const waits = new Said(["run", "--", ...gated("old", "OLD")], { SKEIN_DATA: data });
  started.push(waits);
  // A client that never got the response to its submit would rightly submit again.
  await waits.says(/STARTED/);
  await endsWithoutMaster("old", master, "w1");
  worker.child.kill("SIGSTOP");
  rmSync(data, { recursive: true });
  cpSync(join(dir, "copy"), data, { recursive: true });

  await startMaster(port);
  const job = await skein("run", "--detach", "--", "echo", "NEW");
  worker.child.kill("SIGCONT");
  await skein("job", "get", job, "--wait");
  expect(JSON.parse(await skein("results", job))).toMatchObject({ stdout: "NEW\n" });
  await worker.says(/stopping tasks and restarting/);
  expect(await waits.ended(), waits.stderr).toBe(5);
  // The master reports the restore to a call that resumes a stream. The client reports it if the job is missing.
  expect(waits.stderr).toMatch(
    /restored from an older copy of its data|An older copy of the cluster's data was restored/,
  );
  const [aside = ""] = readdirSync(join(dir, "worker", "workers", "w1", "set-aside"));
  const kept = join(dir, "worker", "workers", "w1", "set-aside", aside, "spool.skein");
  expect(readFileSync(kept).includes("OLD")).toBe(true);
});

test("what a worker had done is recorded, not done again, when the next one has another name", async () => {
  const master = await startMaster();
  const worker = await startWorker(master, "old-name");
  const job = await skein("run", "--detach", "--", ...gated("once", "done"));
  await endsWithoutMaster("once", master, "old-name");
  await kill(worker);
  await startWorker(await startMaster(portOf(master)), "new-name");
  await skein("job", "get", job, "--wait");
  expect(JSON.parse(await skein("results", job))).toMatchObject({ stdout: "done\n" });
  expect(readFileSync(join(dir, "once.runs"), "utf8")).toBe("x\n");
});
