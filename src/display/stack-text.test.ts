import { expect, test } from "vitest";
import { applicationStack, topFrame } from "./stack-text.ts";

const foreign = [
  "    at Object.request (/srv/shop/node_modules/stripe/lib/http.js:10:3)",
  "    at query (C:\\shop\\node_modules\\pg\\lib\\client.js:5:1)",
  "    at parse (node_modules/zod/index.js:1:1)",
  "    at JSON.parse (<anonymous>)",
  "    at async Promise.all (index 0)",
  "    at process.processTicksAndRejections (node:internal/process/task_queues:95:5)",
  "    at node:internal/main/run_main_module:28:49",
  "    at runStep (/opt/skein/dist/commonjs/worker.cjs:900:7)",
  "    at StepWork.begin (/opt/skein/dist/worker/steps/step-work.js:90:7)",
  "    at Object.run (skein:in-task:1:1)",
];
const own = "    at charge (file:///srv/shop/dist/worker/pay.js:7:9)";

test("the application's stack keeps the messages, the causes and its own frames in their order", () => {
  const cause = ["caused by: Error: see node:net", "    at connect (src/db.ts:3:1)"];
  const stack = ["Error: declined", ...foreign, own, ...cause, ...foreign].join("\n");
  expect(applicationStack(stack)).toBe(["Error: declined", own, ...cause].join("\n"));
  expect(topFrame(stack)).toBe(own.trim());
});

test("a stack with only the application's frames, or with none of them, is shown once", () => {
  expect(applicationStack(`Error: declined\n${own}`)).toBeUndefined();
  expect(applicationStack(foreign.join("\n"))).toBeUndefined();
  expect(topFrame(foreign.join("\n"))).toBe(foreign[0]?.trim());
  expect(topFrame("")).toBeUndefined();
});
