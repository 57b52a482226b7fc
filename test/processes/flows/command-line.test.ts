// Flows from the command line, on one processor: a command that waits must lend it, or nothing goes on.

import { mkdtempSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { fileURLToPath } from "node:url";
import { afterAll, beforeAll, describe, expect, test } from "vitest";
import { fakeIo, wordsOf } from "../../../src/cli/fakes.fixture.ts";
import { runCli } from "../../../src/cli/program.ts";
import { startTestCluster, type TestCluster } from "../../../src/testing/cluster.ts";

const main = fileURLToPath(new URL("../../../dist/cli/main.js", import.meta.url));
const app = fileURLToPath(new URL("../../../src/testing/flows.fixture.ts", import.meta.url));
const folder = mkdtempSync(join(tmpdir(), "skein-flows-"));
let cluster: TestCluster;

beforeAll(async () => void (cluster = await startTestCluster({ cpus: 1, app })));
afterAll(async () => {
  await cluster[Symbol.asyncDispose]();
  rmSync(folder, { recursive: true, force: true });
});

/** Starts `skein`. The script runs on the worker, where it can call `skein` and write to $DIR. */
function start(line: string, script?: string, columns?: number) {
  const env = { SKEIN_URL: cluster.url, SKEIN_TOKEN: cluster.token, NO_COLOR: "1" };
  const io = fakeIo({ env, ...(columns !== undefined && { columns }) });
  const setUp = `skein() { "${process.execPath}" "${main}" "$@"; }; export DIR=${folder}`;
  const command = script === undefined ? [] : ["--", "sh", "-c", `${setUp}; ${script}`, "sh"];
  return { io, said: io.text, code: runCli([...wordsOf(line), ...command], io) };
}

async function jobs(filter: string) {
  return (await cluster.skein.client.jobs({ filter })).items;
}

test("the next attempt of a command finds the child that it waited for when it was killed", async () => {
  const child = `echo ran >> ${folder}/runs; until [ -e ${folder}/go ]; do sleep 0.05; done; cat in`;
  const parent = start(
    "run --name killed --queue night --priority 7 --attempts 2 --backoff 1ms",
    `echo from a file > in
     if [ $SKEIN_ATTEMPT = 1 ]; then (until [ -e $DIR/runs ]; do sleep 0.05; done; kill 0) & fi
     skein run --name found --in in -- sh -c '${child}'`,
  );
  await expect
    .poll(() => jobs("task:killed"))
    .toMatchObject([{ counts: { ready: 1 }, children: 1 }]);
  writeFileSync(join(folder, "go"), "");
  expect(await parent.code).toBe(0);
  expect(parent.said.stdout).toBe("from a file\n");
  expect(readFileSync(join(folder, "runs"), "utf8")).toBe("ran\n");
  expect(await jobs("task:found")).toMatchObject([{ queue: "night", priority: 7 }]);
});

test.each([
  ["a range", "skein map --input 1..3"],
  // The pause would put the inputs into other parts if those depended on time.
  ["stdin", "(echo 1; sleep 0.$((SKEIN_ATTEMPT % 2 * 3)); echo 2; echo 3) | skein map --input -"],
])(
  "a command that runs again repeats only the failed tasks of its map over %s",
  async (name, map) => {
    const ledger = join(folder, `ledger of ${name}`);
    const printed = join(folder, `printed over ${name}`);
    // The second task fails twice. Output on stderr makes the map read the logs of the earlier runs.
    const task = `echo $0 >> "${ledger}"; [ $0 = 2 ] && [ $(grep -c 2 "${ledger}") -lt 3 ] && exit 1
    echo out $0; echo note $0 >&2; echo file $0 > $SKEIN_OUT/$0`;
    const parent = start(
      "run --attempts 4 --backoff 1ms",
      `${map} --out saved -- sh -c '${task}' > out 2> notes || exit 1
     { cat out saved/*; grep note notes; } | tee -a "${printed}"; [ $SKEIN_ATTEMPT = 4 ]`,
    );
    expect(await parent.code, parent.said.stderr).toBe(0);
    const lines = ["out", "file", "note"].flatMap((what) => [1, 2, 3].map((n) => `${what} ${n}\n`));
    expect(readFileSync(printed, "utf8")).toBe(lines.join("").repeat(2));
    expect(parent.said.stdout).toBe(lines.join(""));
    expect(readFileSync(ledger, "utf8")).toBe("1\n2\n3\n2\n2\n");
  },
);

test("a command waits for several children at once, and a detached job outlives its failure", async () => {
  const parent = start(
    "run",
    `skein run -- echo one > a & skein map --input 2..3 -- echo > b & wait; cat a b
     skein run --detach --name outlives --delay 1h -- true > /dev/null; exit 3`,
  );
  expect(await parent.code).toBe(3);
  expect(parent.said.stdout).toBe("one\n2\n3\n");
  const [detached] = await jobs("task:outlives");
  expect(detached).toMatchObject({ state: "waiting" });
  expect(detached?.childOf).toBeUndefined();
});

/** Each is a shell function that creates a job for its argument, and prints the job's id. */
describe.each([
  ["run --detach", "skein run --detach --delay 1h -- echo $1"],
  ["map --detach", "echo $1 | skein map --detach --delay 1h --input - -- echo"],
  ["enqueue", "skein enqueue square $1 --delay ${SKEIN_ATTEMPT}h"],
])("a command that repeats %s", (name, call) => {
  let scripts = 0;

  /** The script appends each id to the file $IDS. */
  async function run(flags: string, script: string) {
    const file = join(folder, `ids of ${name} ${++scripts}`);
    const parent = start(`run ${flags}`, `IDS="${file}"; make() { ${call}; }; ${script}`);
    const ids = () => readFileSync(file, "utf8").trim().split("\n");
    return { code: await parent.code, stderr: parent.said.stderr, ids };
  }

  test("gets the earlier jobs by their inputs, and one for each equal call", async () => {
    const { code, stderr, ids } = await run(
      "--attempts 2 --backoff 1ms",
      `[ $SKEIN_ATTEMPT = 1 ] && first=a || first=c; make $first >> "$IDS"
       { make b & make b & wait; } | sort >> "$IDS"; [ $SKEIN_ATTEMPT = 2 ]`,
    );
    expect(code, stderr).toBe(0);
    const [, one, other] = ids();
    expect(ids().slice(4)).toEqual([one, other]);
    expect(new Set(ids()).size).toBe(4);
  });

  test("gets the earlier job in a manual retry, unless that job was cancelled", async () => {
    const label = `retried-${name.split(" ")[0]}`;
    const { ids } = await run(`--name ${label}`, `{ make a; make b; } >> "$IDS"; exit 1`);
    const [kept, cancelled] = ids();
    await start(`job cancel ${cancelled}`).code;
    const [failed] = await jobs(`task:${label}`);
    const retry = await cluster.skein.job(failed?.id ?? "").retry();
    await retry.wait();
    expect(ids()).toEqual([kept, cancelled, kept, expect.not.stringMatching(`${cancelled}`)]);
  });
});

/** A job that names a cluster does not get a task token. */
const withoutTaskToken = () => `--env SKEIN_URL=${cluster.url} --env SKEIN_TOKEN=${cluster.token}`;

describe("a command without a task token", () => {
  test.each([
    ["run", "skein run --detach --delay 1h -- true"],
    // Each attempt has another directory, and each -j another concurrency key.
    ["map", "skein map --detach -j 2 --delay 1h --input 1..2 -- echo"],
  ])("gets the earlier jobs of %s --detach, unless they were cancelled", async (name, call) => {
    const file = join(folder, `ids-without-token-${name}`);
    const parent = start(
      `run --attempts 3 --backoff 1ms ${withoutTaskToken()}`,
      `one=$(${call}); other=$(${call}); echo $one $other >> ${file}
       [ $SKEIN_ATTEMPT = 1 ] && skein job cancel $other; [ $SKEIN_ATTEMPT = 3 ]`,
    );
    expect(await parent.code, parent.said.stderr).toBe(0);
    const ids = readFileSync(file, "utf8").trim().split(/\s/);
    const [kept, cancelled, , replacement] = ids;
    expect(ids).toEqual([kept, cancelled, kept, replacement, kept, replacement]);
    expect(new Set(ids).size).toBe(3);
  });

  test("does not get the detached job of another task", async () => {
    const script = "skein run --detach --name per-task --delay 1h -- true";
    const parent = start(`map --input 1..2 ${withoutTaskToken()}`, script);
    expect(await parent.code, parent.said.stderr).toBe(0);
    expect(await jobs("task:per-task")).toHaveLength(2);
  });

  test("waits for the job that it has detached with a --key", async () => {
    // The command cannot lend its CPU, so both jobs must fit.
    const run = "skein run --needs cpu=0.1 --key own";
    const script = `${run} --detach -- true && ${run} -- true`;
    const parent = start(`run --needs cpu=0.1 ${withoutTaskToken()}`, script);
    expect(await parent.code, parent.said.stderr).toBe(0);
  });
});

test.each(["with", "without"])(
  "a command %s a task token is refused a detached map that is too large to compare with the earlier one",
  async (how) => {
    const script = `seq 1 100000 | skein map --detach --name large-${how} --delay 1h --input - -- echo; exit 1`;
    const flags = how === "with" ? "" : withoutTaskToken();
    const parent = start(`run --attempts 2 --backoff 1ms ${flags}`, script);
    await parent.code;
    expect(parent.said.stderr).toContain("already submitted this detached map");
    expect(await jobs(`task:large-${how}`)).toMatchObject([{ tasks: 100_000, state: "waiting" }]);
  },
);

test.each(["run", "map --input 1..1"])(
  "%s says once that its task is held, and continues after the command that it names",
  async (how) => {
    const waiting = start(`${how} --on-failure hold`, "[ $SKEIN_ATTEMPT = 2 ] && echo mended");
    const named = () => /retry: skein (\w+ retry \S+)/.exec(waiting.said.stderr)?.[1];
    await expect.poll(named).toBeDefined();
    expect(await start(named() ?? "").code).toBe(0);
    expect(await waiting.code).toBe(0);
    expect(waiting.said.stdout).toBe("mended\n");
    expect(waiting.said.stderr.match(/for a manual retry/g)).toHaveLength(1);
  },
);

test("a map says that a child of its task is held", async () => {
  const waiting = start("map --input 1..1", "skein run --name step --on-failure hold -- false");
  await expect.poll(() => waiting.said.stderr).toContain("(step) needs attention");
  const [step] = await jobs("task:step");
  await start(`task cancel ${step?.id}`).code;
  expect(await waiting.code).toBe(1);
});

test.each(["run", "map --input 1..2"])(
  "Ctrl-C leaves the earlier job of a skipped %s alone, and a replaced one says so",
  async (how) => {
    const name = `--unique '${how}'`;
    const earlier = start(`${how} ${name} --delay 1h`, "true");
    const mine = () => jobs(`unique:"${how}"`);
    await expect.poll(mine).toHaveLength(1);
    const skipped = start(`${how} ${name} --overlap skip`, "true", 200);
    await expect.poll(() => skipped.said.stderr).toContain("Nothing was submitted");
    skipped.io.interrupt();
    skipped.io.interrupt();
    expect(await skipped.code).toBe(130);
    expect(await mine()).toMatchObject([{ state: "waiting" }]);

    expect(await start(`${how} ${name} --overlap replace`, "true").code).toBe(0);
    expect(await earlier.code).toBe(1);
    expect(earlier.said.stderr).toMatch(
      /because a newer job with the same unique name replaced it\.\n$/,
    );
  },
);
