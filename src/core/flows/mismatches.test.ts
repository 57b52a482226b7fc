import { expect, test } from "vitest";
import { endReasons } from "../../protocol/model.ts";
import { outsideSteps } from "../../protocol/model/steps.ts";
import { featureLevels } from "../masters/feature-level.ts";
import { decodeState, encodeState } from "../snapshot.ts";
import { attempts, FlowCluster } from "./flows.fixture.ts";
import { findMismatches } from "./mismatches.ts";

/** The first attempt runs one iteration at `level`. The second runs the others at level 11, and asks a new leader. */
function resumeLoop(level: number, [first, ...others]: [string, ...string[]]) {
  const cluster = new FlowCluster();
  cluster.state.featureLevel = level;
  cluster.join("w", { cpu: 8_000 });
  const job = cluster.submit({ tasks: 1, spec: attempts(2) });
  const task = { job: job.number, task: 0 };
  const iterate = (attempt: number, body: string) => {
    cluster.end(cluster.child(job, { body, work: body, step: outsideSteps, waits: false }));
    const save = { ...task, attempt, step: 1, value: `"${attempt}${body}"`, payloads: [] };
    expect(cluster.ask({ kind: "save", ...save })).toEqual({ ok: true });
  };
  iterate(1, first);
  cluster.end(job, endReasons.error.code);
  cluster.wait(1_000);
  cluster.state.featureLevel = featureLevels[1];
  for (const body of others) iterate(2, body);
  const end = { attempt: 2, isLast: true, finishedSteps: [], submitsBeforeResume: 0 };
  const mismatches = findMismatches(decodeState(encodeState(cluster.state)), { ...task, ...end });
  return { mismatches, family: job.flow?.families.get(0) };
}

test("a snapshot keeps the positions of children between checkpoints", () => {
  expect(resumeLoop(featureLevels[1], ["a", "a", "a"]).mismatches).toMatchObject([
    { kind: "stale" },
  ]);
  expect(resumeLoop(featureLevels[1], ["a", "b"]).mismatches).toEqual([]);
});

test("a checkpoint from level 10 is not counted, and the children that it skips are not reported", () => {
  const { mismatches, family } = resumeLoop(10, ["a", "b"]);
  expect(mismatches).toEqual([]);
  expect(family).not.toHaveProperty("checkpoints");
});
