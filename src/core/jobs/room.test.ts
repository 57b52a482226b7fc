import { describe, expect, test } from "vitest";
import { limits } from "../../protocol/limits.ts";
import type { JobSpec } from "../../protocol/model.ts";
import { masterWithRoom } from "../cluster.fixture.ts";
import { FlowCluster } from "../flows/flows.fixture.ts";
import { memoryUse, shareOf } from "../footprint.ts";
import type { Refusal } from "../refusal.ts";

/** Its only place is taken by a job of the task "campaign". */
function running(spec: Partial<JobSpec> = {}) {
  const cluster = new FlowCluster();
  cluster.memory = [masterWithRoom(1_000_000)];
  cluster.join("w");
  const sender = cluster.submit({ spec: { task: "campaign", ...spec } });
  return {
    cluster,
    sender,
    share: () => shareOf(memoryUse(cluster.state, cluster.memory)),
    submit: (own: Partial<JobSpec>) => cluster.trySubmit({ spec: own }),
    enqueue: (own: Partial<JobSpec>) =>
      cluster.tryChild(sender, { spec: own, outlive: true, waits: false }),
  };
}

/** Repeats a request until it is refused. */
function fill(next: (n: number) => { readonly ok: true } | Refusal) {
  for (let accepted = 0; accepted < 10_000; accepted++) {
    const answer = next(accepted);
    if (!answer.ok) return { accepted, code: answer.code };
  }
  throw new Error("nothing was refused");
}

describe("a queue with a small backlog", () => {
  test.each(["submit", "enqueue"] as const)("accepts jobs after another is filled by %s", (how) => {
    const world = running();
    fill(() => world[how]({ queue: "bulk" }));
    expect(world.share()).toBeCloseTo(how === "submit" ? 1 : limits.followUpShare, 2);
    const before = world.share();
    expect(world.submit({ queue: "mail", delayMs: 60_000 }).ok).toBe(true);
    const { accepted, code } = fill(() => world.submit({ queue: "mail" }));
    expect([accepted > 10, code]).toEqual([true, "overloaded"]);
    expect(world.share() - before).toBeLessThan(2 * limits.smallBacklogShare);
    expect(world.submit({ queue: "billing" }).ok).toBe(true);
    expect(world.submit({ queue: "bulk" }).ok).toBe(false);
  });

  test("accepts the jobs of tasks even when new ones have used up their reserve", () => {
    const { submit, enqueue } = running();
    fill((n) => submit({ queue: `q${n}` }));
    expect(enqueue({ queue: "mail" }).ok).toBe(true);
  });
});

test("a task may continue itself in a backlog that other tasks must wait for", () => {
  const { enqueue, share } = running();
  expect(fill(() => enqueue({ task: "mail" })).code).toBe("overloaded");
  expect(share()).toBeCloseTo(limits.followUpShare, 2);
  expect(fill(() => enqueue({ task: "campaign" })).code).toBe("overloaded");
  expect(share()).toBeCloseTo(limits.finishingShare, 2);
});

test("a parent waits for its ready children, and is rejected only if waiting cannot make room", () => {
  const { cluster, sender, share } = running();
  const child = (task: string) => (n: number) =>
    cluster.tryChild(sender, { spec: { task }, tasks: 200, body: `${task}${n}`, waits: false });
  expect(fill(child("render")).code).toBe("overloaded");
  expect(share()).toBeCloseTo(limits.finishingShare, 1);
  expect(fill(child("campaign")).code).toBe("too_large");
  expect(share()).toBeCloseTo(limits.acceptedShare, 1);
});

describe("a full queue", () => {
  const concurrency = { key: "acme", limit: 1 };

  test.each<[string, Partial<JobSpec>, boolean]>([
    ["of another task", { task: "mail" }, false],
    ["of its own task in another queue", { task: "campaign", queue: "mail" }, false],
    ["of its own task", { task: "campaign" }, true],
    ["with its concurrency key", { task: "mail", queue: "mail", concurrency }, true],
  ])("accepts a task's job %s only if the task could block it", (_, spec, isAccepted) => {
    const { cluster, submit, enqueue } = running({ concurrency });
    const { queue = "q" } = spec;
    cluster.setQueue({ queuedMax: 1 }, false, queue);
    submit({ queue });
    expect(submit(spec)).toMatchObject({ code: "queue_full" });
    expect(enqueue(spec)).toMatchObject(isAccepted ? { ok: true } : { code: "queue_full" });
  });
});
