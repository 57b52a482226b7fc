// One of many instances of an application. It reports each effect to its parent, which keeps the ledger.
import { createWorker, defineTask } from "skein/worker";

const effect = (text) => void process.send({ kind: "steps", text });

const run = async ({ id, steps }, ctx) => {
  for (let step = 0; step < steps; step++) await ctx.step(`${step}`, () => effect(`${id} ${step}`));
  // The code after the last step runs only in the attempt that finishes the job.
  effect(`${id} end`);
};

const worker = createWorker({ app: "shop", database: process.env.DATABASE_URL });
worker.handle(defineTask({ name: "order", run }));
worker.on("problem", ({ message }) => process.send({ kind: "problems", text: message }));

const calls = { start: () => worker.start(), enqueue: (job) => worker.jobs.enqueue("order", job) };

process.on("message", ({ id, name, args }) => {
  calls[name](...args).then(
    () => process.send({ id }),
    (error) => process.send({ id, error: error.message }),
  );
});
