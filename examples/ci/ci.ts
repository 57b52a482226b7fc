// A CI server that gets three pushes: `npx tsx examples/ci/ci.ts`
// It starts a cluster of its own. In a real one, the machines join with `skein worker --label node=22`.
import assert from "node:assert/strict";
import { setTimeout as sleep } from "node:timers/promises";
import type { StoredFile, TaskHandle } from "skein";
import { startTestCluster } from "skein/testing";
import { build, versions, type Commit } from "./tasks.ts";

const passes = 'echo "12 tests pass on Node $NODE" > "$SKEIN_OUT/node-$NODE.txt"';
const hangs = { id: "a1", test: "sleep 600" };
const broken = {
  id: "b2",
  test: `[ $NODE = 20 ] && echo 'no Object.groupBy' && exit 1; ${passes}`,
};
const fixed = { id: "c3", test: passes };

const workers = versions.map((node) => ({ labels: { node } }));
await using cluster = await startTestCluster({ workers, cpus: 1 });
const { skein } = cluster;

/** A push cancels the branch's earlier build, and with it the cells of that build. */
function push(branch: string, commit: Commit) {
  return skein.submit(build, commit, { unique: `ci/${branch}`, overlap: "replace" });
}

async function childrenOf({ id }: TaskHandle<unknown>) {
  return (await skein.client.jobs({ filter: `parent:${id}` })).items;
}

/** Prints a build's table, with the log of each cell that failed. */
async function show({ id }: Commit, pushed: Awaited<ReturnType<typeof push>>) {
  const { published, cells } = await pushed.result();
  console.log(`${id}  ${published ? "published" : "not published"}`);
  for (const { node, passed, job } of cells) {
    let log = "";
    if (!passed) for await (const { bytes } of skein.job(job).logs(0)) log += Buffer.from(bytes);
    console.log(`    node ${node}  ${passed ? "passed" : `failed: ${log.trim()}`}`);
  }
  return cells.filter(({ passed }) => !passed).map(({ node }) => node);
}

const first = await push("main", hangs);
while ((await childrenOf(first)).length < versions.length) await sleep(50);
const second = await push("main", broken);

assert.equal((await first.outcome()).state, "cancelled");
for (const { id } of await childrenOf(first)) {
  assert.equal((await skein.job(id).wait()).state, "cancelled");
}
console.log(`${hangs.id}  cancelled with its cells, because ${broken.id} was pushed`);

assert.deepEqual(await show(broken, second), ["20"]);
assert.equal(await skein.kept("release"), undefined);

assert.deepEqual(await show(fixed, await push("main", fixed)), []);
const release = await skein.kept<{ id: string; reports: StoredFile[] }>("release");
assert.equal(release?.id, fixed.id);
assert.equal(await release.reports[1]?.text(), "12 tests pass on Node 22\n");

await skein.schedule("ci-main", { cron: "0 3 * * *" }, build, fixed);
console.log("main is also built every night at 03:00 UTC");
