// Vendure's JobQueueStrategy on a hosted worker. Each of Vendure's queues is one task.
const { Job } = require("@vendure/core");
const { createWorker, defineTask } = require("skein/worker");

exports.SkeinJobQueueStrategy = class {
  #worker = createWorker({ app: "vendure", data: ".skein" })
    .on("failed", ({ error }) => console.error(error))
    .on("problem", ({ message }) => console.error(message));

  async add({ queueName, data, retries }) {
    const retry = { attempts: retries + 1 };
    const { id } = await this.#worker.jobs.enqueue(queueName, data, { retry });
    return new Job({ id, queueName, data, retries });
  }

  start(queueName, process) {
    const run = (data, ctx) => {
      const job = new Job({ id: ctx.id, queueName, data, attempts: ctx.failures });
      job.start();
      return process(job);
    };
    this.#worker.handle(defineTask({ name: queueName, queue: queueName, run }));
    // Like Vendure's own strategy, this runs one job of each queue at a time.
    return this.#worker.setConcurrency({ queue: queueName }, 1).start();
  }

  stop() {
    return this.#worker.close();
  }
};
