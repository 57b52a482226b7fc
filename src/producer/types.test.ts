// Type tests, checked by the compiler (tsc -p tsconfig.test.json) rather than at run time.

import { expect, expectTypeOf, test } from "vitest";
import { z } from "zod";
import { defineTask, type JobHandle, type Skein, type Task } from "../sdk/index.ts";
import { createProducer } from "./index.ts";

const app = {
  placeOrder: defineTask({ name: "order", run: ({ id }: { id: number }) => ({ id, paid: true }) }),
  resize: defineTask({
    name: "resize",
    input: z.object({ photo: z.string(), width: z.number().default(640) }),
    run: ({ width }) => ({ sizes: new Map([["small", width]]), bytes: 1n, at: new Date() }),
  }),
  sweep: defineTask({ name: "sweep", run: () => {} }),
  twice: defineTask<number, number>({ name: "twice", run: (n) => 2 * n }),
  default: { name: "shop" },
  helper: (n: number) => n,
};

// This function is only type-checked, never called.
async function uses(skein: Skein) {
  const jobs = createProducer<typeof app>({ skein });
  await jobs.enqueue("order", { id: 7 }, { id: "7", at: new Date(), retry: { attempts: 2 } });
  await jobs.enqueue("resize", { photo: "a" });
  const visit = defineTask({ name: "visit", run: (link: URL) => link.host });
  // @ts-expect-error The task would get a string.
  await createProducer<{ visit: typeof visit }>().enqueue("visit", new URL("https://shop.example"));
  await jobs.enqueue("sweep");
  await jobs.enqueue("twice", 2);
  await jobs.enqueueMany([{ task: "order", input: { id: 7 }, id: "7" }, { task: "sweep" }]);
  // @ts-expect-error A task goes by its name, and not by that of its export.
  await jobs.enqueue("placeOrder", { id: 7 });
  // @ts-expect-error This export is no task.
  await jobs.enqueue("helper", 1);
  // @ts-expect-error The input has another type.
  await jobs.enqueue("order", { id: "7" });
  // @ts-expect-error The input is missing.
  await jobs.enqueue("order");
  // @ts-expect-error This is the input of another task.
  await jobs.enqueueMany([{ task: "order", input: { photo: "a" } }]);
  // @ts-expect-error The input is missing.
  await jobs.enqueueMany([{ task: "order" }]);
  jobs.sql("order", { id: 7 }, { id: "7", delay: "1m" });
  jobs.sql("sweep");
  await jobs.where({ task: "order", tenant: 7, labels: { team: "film" } }).cancel();
  // @ts-expect-error There is no such task.
  jobs.where({ task: "ordr" });
  // @ts-expect-error An undefined tenant does not select all jobs.
  jobs.where({ tenant: undefined });
  // @ts-expect-error The input has another type.
  jobs.sql("order", { id: "7" });

  expectTypeOf(await jobs.job("order", "7").result()).toEqualTypeOf<{
    id: number;
    paid: boolean;
  }>();
  expectTypeOf(await jobs.job("sweep", "7").result()).toEqualTypeOf<null>();
  expectTypeOf(await jobs.job("resize", "7").result()).toEqualTypeOf<{
    sizes: Map<string, number>;
    bytes: bigint;
    at: Date;
  }>();

  for await (const change of jobs.follow({ tenant: "acme", since: "1h" }))
    if (change.kind === "job") expectTypeOf(change.job.id).toEqualTypeOf<string | undefined>();
  const request = new Request("https://shop.example");
  expectTypeOf(await jobs.response(request, { tenant: "acme" })).toEqualTypeOf<Response>();
  // @ts-expect-error A response is always for one tenant.
  await jobs.job("order", "7").response(request);
  // @ts-expect-error An undefined tenant does not follow all jobs.
  jobs.follow({ tenant: undefined });

  await createProducer().enqueue("anything", { at: "all" });
  expectTypeOf(skein.job<number>("4f2a")).toEqualTypeOf<JobHandle<number>>();
}

test("tasks with different names still have one type, so that an array can hold them", () => {
  const tasks = [defineTask({ name: "a", run: (n: number) => n })];
  tasks.push(defineTask({ name: "b", run: (n: number) => -n }));
  expectTypeOf(tasks).toEqualTypeOf<Task<number, number>[]>();
  expect(tasks.filter(({ name }) => name === "b")).toHaveLength(1);
  expectTypeOf(uses).toBeFunction();
});
