import { expect, test } from "vitest";
import { jobName, tenantsText } from "./objects.ts";

test("a job is named by its id, its task and its caller's id", () => {
  const job = { id: "4f2a91c0aaaaaaaa", task: "order" };
  expect(jobName({ ...job, callerId: "595" })).toBe("job 4f2a91c0 (order 595)");
  expect(jobName({ ...job, callerId: job.id })).toBe("job 4f2a91c0 (order)");
});

test.each([
  [[undefined], undefined],
  [["a", "a"], { text: "This affects the tenant “a” (2 jobs).", isMixed: false }],
  [["a", "b", "b"], { text: "This affects 2 tenants: “b” (2 jobs), “a” (1 job).", isMixed: true }],
  [
    ["a", undefined],
    { text: "This affects the tenant “a” (1 job), and 1 job without a tenant.", isMixed: true },
  ],
])("a bulk action on the jobs of %j says whose they are", (tenants, said) => {
  expect(tenantsText(tenants.map((tenant) => ({ tenant })))).toEqual(said);
});
