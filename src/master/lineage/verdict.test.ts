// Checks the verdict on every history of up to four jobs. `LINEAGE_JOBS=5` raises that bound, and takes minutes.

import { describe, expect, test } from "vitest";
import { refuse } from "../../core/refusal.ts";
import {
  historiesOf,
  jobNumbered,
  membersOf,
  undoOf,
  type Fact,
  type History,
} from "./histories.fixture.ts";
import type { Lineage, Member } from "./lineage.ts";
import { verdict, type Action } from "./verdict.ts";

const jobsMax = Number(process.env["LINEAGE_JOBS"] ?? 4);

const resume = { kind: "retry", startsOver: false } as const;
const restart = { ...resume, startsOver: true };

type Check = (history: History, job: Fact, lineage: Lineage) => string | false;

/** Returns the first job for which `check` names a fault. */
function counterexample(check: Check) {
  for (const history of historiesOf(jobsMax)) {
    const members = membersOf(history);
    for (const job of history) {
      const own = members.get(job.member.id);
      const fault = own && check(history, job, { job: own, members });
      if (fault) return { fault, job: own.id, members: [...members.values()] };
    }
  }
  return undefined;
}

const allows = (lineage: Lineage, action: Action) => !verdict(lineage, action).refusal;
const isSafe = (lineage: Lineage, action: Action) =>
  allows(lineage, action) && verdict(lineage, action).risks.length === 0;
const isRunning = ({ member }: Fact) => member.state === null;
const hasSucceeded = ({ member }: Fact) => member.state === "succeeded";
const mayBeRetried = (job: Fact) =>
  job.member.state === "failed" || (hasSucceeded(job) && job.member.isNamed);

describe("in every small lineage", { timeout: 20_000 * 50 ** (jobsMax - 4) }, () => {
  test("nothing reruns beside an effect that is not undone, and nothing else prevents a new start", () => {
    const check: Check = (history, job, lineage) => {
      if (!mayBeRetried(job)) return false;
      const isOwed = (one: Fact) => (undoOf(history, one)?.hasSuccess ?? true) === false;
      const obstacle =
        (history.some(({ past }) => past.includes(job)) && "it has a retry") ||
        (history.some((one) => one.work.startsWith(job.work) && isOwed(one)) &&
          "an undo is owed") ||
        (job.owners.some((owner) => undoOf(history, owner)) && "its owner is undone") ||
        (history.some(
          (one) => isRunning(one) && job.owners.some((owner) => one.past.includes(owner)),
        ) &&
          "its owner's retry is running");
      if (!obstacle) return !allows(lineage, restart) && "it is refused without a reason";
      return [resume, restart].some((action) => allows(lineage, action)) && obstacle;
    };
    expect(counterexample(check)).toBeUndefined();
  });

  test("no success loses its id because a failure is removed, and no original outlives its retry", () => {
    const check: Check = (history, job, lineage) => {
      if (!job.member.isNamed) return false;
      const runs = history.filter(({ work }) => work === job.work);
      for (const kind of ["cleanup", "expire"] as const) {
        for (let selected = 0; selected < 2 ** history.length; selected++) {
          const isSelected = (number: number) => (selected & (1 << (number - 1))) !== 0;
          if (!isSelected(job.member.number)) continue;
          const { refusal, removed } = verdict(lineage, { kind, isSelected });
          if (refusal && selected === 2 ** history.length - 1)
            return "it is spared without a reason";
          if (refusal) continue;
          const isRemoved = ({ member }: Fact) => removed.some(({ id }) => id === member.id);
          const lost = runs.filter((run) => hasSucceeded(run) && isRemoved(run));
          if (lost.length > 0 && !lost.some(({ member }) => isSelected(member.number)))
            return `${kind} ${selected} removes a success`;
          const taken = runs.filter((run) => run.past.includes(job) && isRemoved(run));
          if (!taken.every(({ member }) => isSelected(member.number)))
            return `${kind} ${selected} removes a retry`;
          if (!job.past.every(isRemoved)) return `${kind} ${selected} leaves an original`;
        }
      }
      return false;
    };
    expect(counterexample(check)).toBeUndefined();
  });

  test("no retry repeats a success under new keys without force, or doubles a running child", () => {
    const check: Check = (history, job, lineage) => {
      if (job.member.state !== "failed") return false;
      const hasRunAgain = (own: Fact) =>
        history.some(
          (one) =>
            one.work === own.work &&
            hasSucceeded(one) &&
            !own.past.includes(one) &&
            one.member.seed !== own.member.seed,
        );
      const resumed = [job, ...job.past.filter(({ member }) => member.seed === job.member.seed)];
      const isReached = ({ owners }: Fact) =>
        resumed.some(
          (run) => owners.includes(run) && !owners.slice(0, owners.indexOf(run)).some(hasSucceeded),
        );
      const reached = history.filter(isReached);
      const isForgotten = (one: Fact) => (one.past.at(-1) ?? one).member.isForgotten;
      const isManual = ({ member }: Fact) => member.isInvoked && !member.above;
      if (reached.some((one) => isManual(one) && isRunning(one)))
        return allows(lineage, resume) && "a child is being retried";
      const repeats =
        [job, ...job.owners].some(hasRunAgain) ||
        reached.some((one) => isForgotten(one) && hasSucceeded(one));
      if (repeats) return isSafe(lineage, resume) && "it repeats a success";
      // Any other run of its work or of an owner's may be a reason, and so may a forgotten child of such a run.
      const hasOtherRun = (own: Fact) =>
        history.some((one) => one !== own && one.work === own.work && !own.past.includes(one));
      const mayRepeat =
        [job, ...job.owners].some(hasOtherRun) ||
        history.some((one) => isForgotten(one) && hasSucceeded(one));
      return (
        !mayRepeat &&
        allows(lineage, resume) &&
        !isSafe(lineage, resume) &&
        "it needs force without a reason"
      );
    };
    expect(counterexample(check)).toBeUndefined();
  });

  test("a deletion of a named job leaves nothing of its lineage", () => {
    const check: Check = (history, job, lineage) =>
      job.member.isNamed &&
      verdict(lineage, { kind: "delete" }).removed.length !== history.length &&
      "a job remains";
    expect(counterexample(check)).toBeUndefined();
  });
});

/** The last member is the job. */
function lineageOf(...parts: Partial<Member>[]): Lineage {
  const all = parts.map((part, i) => jobNumbered(i + 1, part));
  return { job: all.at(-1) ?? jobNumbered(1), members: new Map(all.map((one) => [one.id, one])) };
}

const above = { job: "1", task: 0 };

test.each([
  ["has a successor", lineageOf({ successor: "9" }), "superseded by job 9"],
  [
    "belongs to a job with a successor",
    lineageOf({ successor: "9" }, { above }),
    "belongs to job 1",
  ],
  [
    "undoes an overtaken job",
    lineageOf({ overtakenBy: "9" }, { above, isUndo: true }),
    "that of job 9",
  ],
  [
    "has lost its parent",
    lineageOf({ above: { job: "0", task: 0 }, isInvoked: true }),
    "no longer retained",
  ],
  ["was cancelled", lineageOf({ decision: "cancelled" }), "Job 1 was cancelled"],
  [
    "belongs to a cancelled job",
    lineageOf({ decision: "cancelled" }, { above }),
    "which was cancelled",
  ],
  [
    "has a parent that has handled it",
    lineageOf({}, { above, abandonment: "handled" }),
    "continued without it",
  ],
  ["has a running parent", lineageOf({}, { above, abandonment: "running" }), "has not finished"],
  [
    "is one of two retries",
    lineageOf({}, { retryOf: "1" }, { retryOf: "1" }),
    "has also run as job 2",
  ],
  [
    "is one of two retries of an expired job",
    lineageOf({ retryOf: "0" }, { retryOf: "0" }),
    "has also run as job 1",
  ],
])("a job that %s needs force, even to start over", (_, lineage, text) => {
  const risks = [{ what: expect.stringContaining(text) }];
  for (const action of [resume, restart])
    expect(verdict(lineage, action)).toMatchObject({ refusal: undefined, risks });
});

test.each([
  ["its own cancel", lineageOf({ decision: "cancelled after it had failed" }), true],
  ["its own mark", lineageOf({ decision: "marked as failed" }), false],
  ["its parent's cancel", lineageOf({ decision: "cancelled" }, { above }), false],
])("an explicit option of a job's retry stands for force against %s", (_, lineage, is) => {
  expect(isSafe(lineage, { ...restart, overridesCancel: true })).toBe(is);
});

test("an incomplete retry is no second line of runs", () => {
  expect(
    isSafe(lineageOf({}, { retryOf: "1", isIncomplete: true }, { retryOf: "1" }), resume),
  ).toBe(true);
});

test("an undo needs no force although its job has a successor that has not started", () => {
  expect(isSafe(lineageOf({ successor: "9" }, { above, isUndo: true }), resume)).toBe(true);
});

test("the running retry of a parent may itself retry a child that it has inherited", () => {
  const { members } = lineageOf({}, { above }, { retryOf: "1", state: null });
  const lineage = { job: jobNumbered(2, { above, isClaimed: true }), members };
  expect([3, 4].map((askedBy) => allows(lineage, { ...resume, askedBy }))).toEqual([true, false]);
});

test("a retry does not wait for a pending undo if another has failed", () => {
  const [pending, failed] = [refuse("stalled", "pending"), refuse("conflict", "failed")];
  const lineage = lineageOf({ owed: failed }, { retryOf: "1", owed: pending });
  expect(verdict(lineage, restart).refusal).toBe(failed);
});

test("the owed undo of an inherited child counts after the child's parent has expired", () => {
  const owed = refuse("conflict", "failed");
  const lineage = lineageOf({ isInherited: true }, { retryOf: "1", owed }, { retryOf: "0" });
  expect(verdict(lineage, restart).refusal).toBe(owed);
});

test.each(["cleanup", "expire"] as const)("%s spares a child that a retry may need", (kind) => {
  expect(allows(lineageOf({}, { above, isNeeded: true }), { kind, isSelected: () => true })).toBe(
    false,
  );
});
