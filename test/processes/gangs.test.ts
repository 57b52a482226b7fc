// Gangs as users run them: commands with `skein run --gang`, and the weather example while a worker is killed.

import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, test } from "vitest";
import { at, skein } from "../faults/tools.ts";
import { ProcessCluster } from "./process-cluster.ts";

let cluster: ProcessCluster;
beforeAll(async () => void (cluster = await ProcessCluster.start({ workers: 3, cpus: 2 })));
afterAll(() => cluster[Symbol.asyncDispose]());

async function runGang(size: number, script: string, ...flags: string[]) {
  const args = ["run", "-n", "--gang", String(size), ...flags, "--", "sh", "-c", script];
  const said = await skein(cluster, ...args);
  const lines = said.stdout.trimEnd().split("\n").toSorted();
  return { code: await said.ended(), lines, stderr: said.stderr };
}

test("all members run at once, know their ranks, and leave their files", async () => {
  const out = join(cluster.dir, "out");
  const script = `touch ${cluster.dir}/here-$RANK
    for other in 0 1 2; do until [ -e ${cluster.dir}/here-$other ]; do sleep 0.02; done; done
    echo $RANK > $SKEIN_OUT/rank
    printf '%s' "$RANK/$WORLD_SIZE $LOCAL_RANK/$LOCAL_WORLD_SIZE $MASTER_ADDR"`;
  expect(await runGang(3, script, "--out", out)).toEqual({
    code: 0,
    lines: ["0 | 0/3 0/3 127.0.0.1", "1 | 1/3 1/3 127.0.0.1", "2 | 2/3 2/3 127.0.0.1"],
    stderr: "",
  });
  expect(readFileSync(join(out, "2", "rank"), "utf8")).toBe("2\n");
});

test("a file that any member leaves in its working directory is kept", async () => {
  const { code, stderr } = await runGang(2, "if [ $RANK = 0 ]; then touch model; else sleep 1; fi");
  expect([code, stderr]).toEqual([0, expect.stringMatching(/wrote 1 file.*skein data get/)]);
});

test("every round is shown, and the exit code is that of the member that failed by itself", async () => {
  const mark = `${cluster.dir}/round-$SKEIN_ATTEMPT`;
  const script = `echo begun
    if [ $RANK = 0 ]; then touch ${mark}; exec sleep 600; fi
    until [ -e ${mark} ]; do sleep 0.02; done; exit 7`;
  const { code, lines, stderr } = await runGang(2, script, "--attempts", "2", "--backoff", "1ms");
  // There is one more round if a port happens to be taken.
  expect(lines.join(",")).toMatch(/^(0 \| begun,){2,}(1 \| begun,?){2,}$/);
  expect(stderr).toMatch(/Round \d is starting, because rank 1 on w\d ended: exit code 7/);
  expect(stderr).toMatch(/failed in rank 1: exit code 7/);
  expect(code).toBe(7);
});

test("the weather model goes on from its save after a worker is killed, and equals one rank", async () => {
  const flags = ["--ranks", "3", "--size", "50", "--steps", "80", "--pause"];
  const argv = ["--import", "tsx", "examples/weather/weather.ts", ...flags];
  const env = { ...process.env, ...at(cluster) };
  const program = promisify(execFile)(process.execPath, argv, { env, timeout: 240_000 });
  await using own = await cluster.connect();
  const pausedJob = async () => {
    const [job] = (await own.client.jobs({ filter: "task:forecast" })).items;
    const lines = job && (await own.client.jobLogs(job.id, { grep: "is saved" })).items;
    return lines?.length ? job?.id : undefined;
  };
  await Promise.race([program, expect.poll(pausedJob).toBeDefined()]);
  const { attempts } = await own.client.task((await pausedJob()) ?? "", 1);
  await cluster.killWorker(attempts.at(-1)?.worker ?? "");
  const { stdout } = await program;
  expect(stdout).toContain("The gang resumed from checkpoint 20");
  expect(stdout).toContain("The results are bit-for-bit identical.");
});
