// A command's stdout is a value: the CLI prints its exact bytes, while its log stays masked.

import { readFileSync, writeFileSync } from "node:fs";
import { startTestCluster, type TestCluster } from "skein/testing";
import { afterAll, beforeAll, expect, test } from "vitest";
import { fakeIo, run } from "../../src/cli/fakes.fixture.ts";
import { runCli } from "../../src/cli/program.ts";
import { folderWith } from "../../src/files/folder.fixture.ts";

let cluster: TestCluster;
beforeAll(async () => void (cluster = await startTestCluster()));
afterAll(() => cluster[Symbol.asyncDispose]());

const env = () => ({ SKEIN_URL: cluster.url, SKEIN_TOKEN: cluster.token });
const skein = (line: string) => run(line, { env: env() });
const newestJob = async () => (await cluster.skein.client.jobs({ limit: 1 })).items[0]?.id ?? "";
const secret = "--env JOIN_KEY=sample_id";

async function expectMaskedLog(job: string): Promise<void> {
  const headers = { authorization: `Bearer ${cluster.token}` };
  for (const path of ["tasks/0/logs", "tasks/0/logs?tail=5"]) {
    const text = await (await fetch(`${cluster.url}/v1/jobs/${job}/${path}`, { headers })).text();
    expect([text.includes("***"), text.includes("sample_id")]).toEqual([true, false]);
  }
  for (const line of [`logs ${job}/0`, `logs ${job}/0 -f`, `logs ${job} --grep sample`])
    expect((await skein(line)).stdout).not.toContain("sample_id");
}

test.for([
  ["run", 1, 0],
  ["run", 50_000, 0],
  ["run", 3, 1],
  ["map --input 1..1", 1, 0],
  ["map --input 1..1", 50_000, 0],
  ["map --input 1..1", 3, 1],
] as const)(
  "skein %s prints %i rows with a secret unchanged, and exits with %i",
  async ([verb, rows, code]) => {
    const table = Array.from({ length: rows }, (_, row) => `${row},sample_id,***,é\n`).join("");
    const at = await folderWith({ table: `${table}sample`, "job.sh": `cat table; exit ${code}` });
    const first = await skein(`${verb} ${secret} --cwd ${at()} -- sh job.sh`);
    const job = await newestJob();
    for (const said of [first, await skein(`output ${job}`)]) {
      expect([said.code, said.stdout === readFileSync(at("table"), "utf8")]).toEqual([code, true]);
      expect(said.stderr).toContain("JOIN_KEY");
      expect(said.stderr).not.toContain("sample_id");
    }
    await expectMaskedLog(job);
  },
);

test("a map warns once about a secret, and a cached result's log is masked too", async () => {
  for (const isCached of [false, true]) {
    const said = await skein(`map --input 1..3 --cache ${secret} -- sh -c 'echo $JOIN_KEY'`);
    expect(said.stdout).toBe("sample_id\n".repeat(3));
    expect(said.stderr.match(/secret in JOIN_KEY/g)).toHaveLength(1);
    const job = await newestJob();
    expect((await cluster.skein.client.job(job)).cache?.reused).toBe(isCached ? 3 : 0);
    await expectMaskedLog(job);
  }
});

test.for([2, 3])(
  "with %i attempts, a redirected run prints only the one that succeeds",
  async (attempts) => {
    const script =
      "[ -e tried ] || { echo first; echo oops >&2; touch tried; exit 1; }; echo second";
    const at = await folderWith({ "job.sh": script });
    const said = await skein(`run --attempts ${attempts} --cwd ${at()} -- sh job.sh`);
    expect(said).toMatchObject({
      code: 0,
      stdout: "second\n",
      stderr: expect.stringContaining("oops"),
    });
  },
);

test("a long command says why its stdout is held back", async () => {
  const at = await folderWith({ "job.sh": "echo first; until [ -e go ]; do sleep 0.1; done" });
  const io = fakeIo({ env: env() });
  const ending = runCli(["run", "--attempts", "2", "--cwd", at(), "--", "sh", "job.sh"], io);
  await expect.poll(() => io.text.stderr, { timeout: 30_000 }).toContain("held back");
  expect(io.text.stdout).toBe("");
  writeFileSync(at("go"), "");
  expect([await ending, io.text.stdout]).toEqual([0, "first\n"]);
});

test("the task's own token is masked even in its exact stdout", async () => {
  const { stdout } = await skein(`run ${secret} -- sh -c 'echo $JOIN_KEY $SKEIN_TOKEN'`);
  expect(stdout).toMatch(/^sample_id skn_\*+[.\d]+\n$/);
});
