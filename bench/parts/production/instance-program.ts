/** An instance of a production day that uses Skein: a hosted worker that finds its master through the database. */
import { createWorker, defineTask } from "skein/worker";
import { keyOf, stepsEach, type Input } from "../../lib/application.ts";
import { instanceOf, runEffect, type Queues, type Settings } from "../../lib/instance.ts";
import { serveParent } from "../../lib/program.ts";

const run = (input: Input) => runEffect(input);
const job = defineTask({ name: "job", run });
const backlog = defineTask({ name: "backlog", queue: "backlog", run });

const flow = defineTask({
  name: "flow",
  async run(input: Input, ctx) {
    for (let step = 0; step < stepsEach; step++)
      await ctx.step(`step-${step}`, () => runEffect(input, step));
    return input.n;
  },
});

async function open({ url, backlogSeconds }: Settings): Promise<Queues> {
  const worker = createWorker({ app: "bench", version: "1", database: url });
  for (const task of [job, backlog, flow]) worker.handle(task);
  worker.on("problem", ({ message }) => console.error("skein:", message));
  await worker.start();
  const { jobs } = worker;
  return {
    enqueue: (kind, input) => jobs.enqueue(kind, input, { id: keyOf(input.n) }),
    async fillBacklog(inputs) {
      await jobs.queue?.("backlog").set({ rate: `1/${backlogSeconds}s` });
      await jobs.enqueueMany(inputs.map((input) => ({ task: "backlog", input })));
    },
  };
}

serveParent(instanceOf(open));
