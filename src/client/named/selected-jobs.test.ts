import { expect, test } from "vitest";
import { namedQueue } from "./queue.ts";
import { selectedJobs } from "./selected-jobs.ts";
import type { SendNamed } from "./tries.ts";

/** A master on which job a is cancelled, job b is refused, and the jobs in `left` match afterward. */
function masterWith(left: readonly string[]): SendNamed {
  const refused = { id: "b", ok: false, code: "conflict", message: "No." };
  return ({ body = "" }) => {
    if (body.includes("child:true")) return Promise.resolve({ upTo: 0, done: 0, items: [] });
    if (body.includes("child:false"))
      return Promise.resolve({ upTo: 2, done: 1, items: [{ id: "a", ok: true }, refused] });
    return Promise.resolve({ done: 0, items: left.map((id) => ({ id, ok: true })) });
  };
}

const cancel = (left: readonly string[]) => selectedJobs(masterWith(left), { tenant: 7 }).cancel();

test("a cancel reports the jobs that began to match while it ran", async () => {
  expect(await cancel(["c", "b"])).toMatchObject({
    done: 1,
    note: "1 more job began to match during the cancel. Call cancel() again.",
  });
});

test("a queue's counts refuse a tenant instead of counting every tenant", async () => {
  const counting = namedQueue(masterWith([]), "mail").counts({ tenant: "acme" } as never);
  await expect(counting).rejects.toThrow("counts covers the whole queue");
});

test("a job whose cancel was refused is not also reported as missed", async () => {
  expect(await cancel(["b"])).toEqual({
    done: 1,
    refused: [{ jobId: "b", code: "conflict", message: "No." }],
  });
});
