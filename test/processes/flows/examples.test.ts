// The examples of flows check themselves. These tests run them, and the programs in the guides to flows.

import { execFile } from "node:child_process";
import { readFile, symlink } from "node:fs/promises";
import { join } from "node:path";
import { promisify } from "node:util";
import { afterAll, beforeAll, expect, test } from "vitest";
import { startTestCluster, type TestCluster } from "../../../src/testing/cluster.ts";
import { programsIn, projectOf } from "../../tools/document-programs.ts";

let cluster: TestCluster;
beforeAll(async () => void (cluster = await startTestCluster({ cpus: 1 })));
afterAll(() => cluster[Symbol.asyncDispose]());

const variables = () => ({ SKEIN_URL: cluster.url, SKEIN_TOKEN: cluster.token });

async function example(file: string): Promise<string[]> {
  const env = { ...process.env, ...variables() };
  const argv = ["--import", "tsx", `examples/${file}`];
  const { stdout } = await promisify(execFile)(process.execPath, argv, { env, timeout: 200_000 });
  return stdout.trimEnd().split("\n");
}

test("the CI server cancels a superseded build, and publishes only a commit that passes", async () => {
  expect(await example("ci/ci.ts")).toEqual([
    "a1  cancelled with its cells, because b2 was pushed",
    "b2  not published",
    "    node 20  failed: no Object.groupBy",
    "    node 22  passed",
    "    node 24  passed",
    "c3  published",
    "    node 20  passed",
    "    node 22  passed",
    "    node 24  passed",
    "main is also built every night at 03:00 UTC",
  ]);
});

test("the hook of the nightly report runs after a success and after a failure", async () => {
  expect((await example("nightly/nightly.ts")).slice(1)).toEqual([
    "2026-03-01: 15 sold",
    "2026-03-02: no report, because its job has failed",
  ]);
});

test("the tasks in docs/child-jobs.md run as they stand there", async () => {
  const page = await readFile(new URL("../../../docs/child-jobs.md", import.meta.url), "utf8");
  const main = `import { connect } from "skein";
import { book } from "./book.ts";
import { lenient } from "./lenient.ts";

await using skein = await connect();
console.log(await skein.run(book, ["three little geese", "one swan"]));
console.log(await skein.run(lenient, ["three little geese", "", "one swan"]));
`;
  await using project = await projectOf(new Map([...programsIn(page), ["main.ts", main]]));
  expect(await project.compile()).toBe("");
  expect(await project.run("main.ts", variables())).toBe("5\n5\n");
});

/** The modules that the guides leave to the reader. */
const ledger = `export const ledger = {
  debit: (_id: string, _cents: number, _key: string) => {},
  reverse: (_key: string) => {},
};`;
const provider = `export const provider = {
  summarize: async (text: string) => ({ summary: text.slice(0, 5), tokens: 1 }),
  embed: async (_model: string, texts: string[], _options: object) => texts.map((text) => [text.length]),
};`;

const tasks = `import { runTask } from "skein/testing";
import "./payout.test.ts";
import { digest } from "./digest.ts";
import { embed } from "./embed.ts";
import { summarize } from "./summarize.ts";

const text = "three little geese";
console.log((await runTask(summarize, { team: "acme", text, tokens: 4 })).result.summary);
console.log((await runTask(digest, "https://example.com/", { steps: { fetch: () => text } })).result.summary);
console.log((await runTask(embed, { model: "small", text, tokens: 4 })).result);`;

test("the payout passes its test, and the tasks with limits and batches run", async () => {
  const undo = await readFile(new URL("../../../docs/undo.md", import.meta.url), "utf8");
  const limits = await readFile(
    new URL("../../../docs/limits-and-batches.md", import.meta.url),
    "utf8",
  );
  const own = { "ledger.ts": ledger, "provider.ts": provider, "main.ts": tasks };
  await using project = await projectOf(
    new Map([...programsIn(undo + limits), ...Object.entries(own)]),
  );
  await symlink(
    join(import.meta.dirname, "../../../node_modules/zod"),
    join(project.folder, "node_modules/zod"),
  );
  expect(await project.compile()).toBe("");
  expect(await project.run("main.ts")).toBe("three\nthree\n[ 18 ]\n");
});
