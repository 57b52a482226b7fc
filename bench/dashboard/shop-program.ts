/** The application whose jobs fill the dashboard. It hosts its own worker. */
import { createWorker, defineTask, type HostedWorker } from "skein/worker";
import { serveParent } from "../program.ts";
import { shop, taskOf } from "./shop.ts";

const concurrency = 2_000;
const errors = [
  (n: number) => new Error(`card ${n} was declined`),
  (n: number) => new TypeError(`customer ${n} has no address`),
  () => new Error("connect ECONNREFUSED 127.0.0.1:5432"),
  () => new RangeError("the amount is negative"),
  (n: number) => new Error(`the mail server responded with 451 to message ${n}`),
];

/** Both numbers are prime, so the failures and their errors are spread over all tasks. */
function work(n: number, version: string): number {
  if (version === "v2" && taskOf(n) === shop.brokenTask) throw new Error("the column is missing");
  const error = n % 101 === 0 ? errors[(n % 7) % errors.length] : undefined;
  if (error) throw error(n);
  return n;
}

const order = defineTask({
  name: shop.waitingTask,
  run: async (n: number, ctx) => {
    await ctx.step("reserve", () => n);
    await ctx.waitFor("paid", { timeout: "7d" });
  },
});

const flow = defineTask({
  name: shop.flowTask,
  run: async (_: null, ctx) => {
    for (let i = 0; i < shop.flowSteps; i++) await ctx.step(`page:${i}`, () => i);
  },
});

let worker: HostedWorker | undefined;

const methods = {
  /** Replaces the running version, if there is one. */
  async deploy(cluster: { url: string; token: string }, version: string): Promise<void> {
    await worker?.close();
    worker = createWorker({ app: shop.app, version, ...cluster });
    const run = (n: number) => work(n, version);
    for (let i = 0; i < shop.names; i++)
      worker.handle(defineTask({ name: taskOf(i), retry: { attempts: 1 }, run }));
    worker.handle(order).handle(flow);
    worker.on("problem", ({ message }) => console.error("skein:", message));
    worker.setConcurrency({ queue: "default" }, concurrency);
    await worker.setConcurrency({ queue: shop.stuckQueue }, 0).start();
  },
};
export type ShopProgram = typeof methods;

serveParent(methods);
