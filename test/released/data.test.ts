import { execFileSync } from "node:child_process";
import { mkdtempSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { expect, test } from "vitest";
import type { StatusView } from "../../src/protocol/views.ts";
import { ProcessCluster } from "../processes/process-cluster.ts";
import { askAll } from "./ask.ts";

/** Holds a data directory that the first version left with unfinished work, and that version's API responses. */
const first = join(import.meta.dirname, "0.1.0");
/** The id of a saved job that squares the numbers 1 to 50 in a paused queue. */
const paused = "b1349661b1dc4ef5";

test("a data directory of the first version opens whole, and its cluster goes on working", async () => {
  const dir = mkdtempSync(join(tmpdir(), "skein-released-"));
  execFileSync("tar", ["xzf", join(first, "data.tar.gz"), "-C", dir]);
  const before = JSON.parse(readFileSync(join(first, "answers.json"), "utf8")) as object;
  await using cluster = await ProcessCluster.start({ workers: 0, cpus: 4, dir });
  const now = await askAll(cluster);
  // Fields may be added, but not removed.
  for (const [question, answer] of Object.entries(before)) {
    expect({ [question]: now[question] }).toMatchObject({ [question]: answer });
  }

  // The first version's history begins at batch 1, so all of its moments can be rebuilt.
  const headers = { authorization: `Bearer ${cluster.token}` };
  const past = async (at: number) =>
    (await fetch(`${cluster.url}/v1/status?at=${at}`, { headers })).json() as Promise<StatusView>;
  const { journal, jobs, history } = (await cluster.masters[0]?.status()) ?? {};
  expect(history?.batch).toBe(1);
  expect((await past(1)).jobs).toEqual({ unfinished: 0, finished: 0 });
  const last = await past(journal?.index ?? 0);
  expect(last.jobs).toEqual(jobs);
  expect(last).not.toHaveProperty("asOf.contradiction");

  cluster.startWorker("new");
  await using skein = await cluster.connect();
  await skein.client.setQueue("night", { paused: false });
  const squares = await skein.job(paused).results();
  expect(squares).toEqual(Array.from({ length: 50 }, (_, n) => (n + 1) ** 2));
});
