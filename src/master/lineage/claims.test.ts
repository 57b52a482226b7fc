// Checks the verdict on claims in every history of up to five jobs, against a model that needs no links: each job has
// the path of its work, and the set of claims that were released for it.

import { expect, test } from "vitest";
import { jobNumbered } from "./histories.fixture.ts";
import type { Claim, Member } from "./lineage.ts";
import { verdict } from "./verdict.ts";

interface Fact {
  readonly member: Member;
  /** The first job or undo, followed by the calls that lead from there to this job. */
  readonly path: readonly string[];
  /** Each covers the claims in and below a path that were taken before the job with this number was created. */
  readonly released: readonly { readonly path: readonly string[]; readonly before: number }[];
}

const step = "pay";

function* historiesOf(jobs: number, history: readonly Fact[]): Generator<readonly Fact[]> {
  if (history.length === jobs) return yield history;
  for (const earlier of history)
    for (const next of nextJobs(earlier, history.length + 1))
      yield* historiesOf(jobs, [...history, next]);
}

function* nextJobs({ member, path, released }: Fact, number: number): Generator<Fact> {
  const above = { job: member.id, task: 0 };
  for (const key of ["a", "b"]) {
    const call = { key, step: key, by: member.id };
    yield { member: jobNumbered(number, { above, call }), path: [...path, key], released };
  }
  const undo = jobNumbered(number, { above, isUndo: true });
  yield { member: undo, path: [undo.id], released: [] };
  for (const steps of [[], [step], ["a"], undefined]) {
    const releases = { batch: number - 1, ...(steps && { steps }) };
    const links = { retryOf: member.id, above: member.isUndo ? member.above : undefined };
    const paths = steps?.map((name) => [...path, name]) ?? [path];
    yield {
      member: jobNumbered(number, { ...links, isUndo: member.isUndo, releases }),
      path,
      released: [...released, ...paths.map((one) => ({ path: one, before: number }))],
    };
  }
}

const isWithin = (path: readonly string[], outer: readonly string[]) =>
  outer.every((name, i) => path[i] === name);

const claimOf = ({ id, number }: Pick<Member, "id" | "number">, batch: number): Claim => ({
  holder: { id, number, task: "t" },
  step,
  batch,
  wall: batch,
});

function standing(job: Member, all: readonly Member[]): string[] {
  const members = new Map(all.map((one) => [one.id, one]));
  const { claims = [] } = verdict({ job, members }, { kind: "claim" });
  return claims.map(({ claim }) => `${claim.holder.id}@${claim.batch}`).sort();
}

test("a claim stands against all equal work, unless a retry that leads there has released it", () => {
  const jobs = 5;
  for (const history of historiesOf(jobs, [
    { member: jobNumbered(1), path: ["1"], released: [] },
  ])) {
    const members = history.map(({ member }) => member);
    for (const job of history) {
      const expected: string[] = [];
      for (const { member, path } of history) {
        // It begins the step immediately, or after all jobs have been created.
        const batches = [member.number, jobs + 1];
        member.claims = batches.map((batch) => claimOf(member, batch));
        const isRival = isWithin(path, job.path);
        // This is the plan of a retry from the start, which creates every child again.
        member.abandonedBy = isRival ? (path[job.path.length] ?? "") : "";
        const covering = job.released.filter((one) => isWithin([...path, step], one.path));
        for (const batch of isRival ? batches : [])
          if (covering.every(({ before }) => batch >= before))
            expected.push(`${member.id}@${batch}`);
      }
      const found = standing(job.member, members);
      if (found.join() !== expected.sort().join())
        expect(found, JSON.stringify({ job, members })).toEqual(expected);
    }
  }
}, 60_000);

test("a start that another retry inherits after its release is not a new claim", () => {
  const copy = (number: number) => [{ ...claimOf(jobNumbered(number), number), key: "same" }];
  const job = jobNumbered(2, { retryOf: "1", releases: { batch: 1 } });
  const other = jobNumbered(3, {
    retryOf: "1",
    releases: { batch: 0, steps: [] },
    claims: copy(3),
  });
  expect(standing(job, [jobNumbered(1, { claims: copy(1) }), job, other])).toEqual([]);
});

test("a start stays released for the later retries of one from before level 11", () => {
  const claim = { ...claimOf(jobNumbered(1), 1), wall: 1 };
  const old = jobNumbered(2, { retryOf: "1", seed: "1", createdWall: 2 });
  const job = jobNumbered(3, { retryOf: "2", releases: { batch: 0, steps: [] } });
  expect(standing(job, [jobNumbered(1, { claims: [claim] }), old, job])).toEqual([]);
});

test("a plain retry from before level 11 releases no child for a later one that starts over", () => {
  const child = jobNumbered(2, { abandonedBy: "a", claims: [claimOf(jobNumbered(2), 2)] });
  const old = jobNumbered(3, { retryOf: "1", seed: "1" });
  const job = jobNumbered(4, { retryOf: "3", releases: { batch: 0, steps: [] } });
  expect(standing(job, [jobNumbered(1), child, old, job])).toEqual(["2@2"]);
});
