// Fedify's MessageQueue on a hosted worker. An ordering key is an ordered key, exactly as Fedify writes it.
import { defineTask } from "skein/worker";

export class SkeinMessageQueue {
  // Fedify's own retry is a new message, which would lose its place in the order.
  nativeRetrial = true;
  #worker;
  #handler = Promise.withResolvers();

  constructor(worker) {
    const run = async (message) => (await this.#handler.promise)(message);
    const retry = { attempts: 3, backoff: "100ms" };
    this.#worker = worker.handle(defineTask({ name: "message", retry, run }));
  }

  async enqueue(message, { delay, orderingKey } = {}) {
    await this.#worker.jobs.enqueue("message", message, {
      delay: delay?.total("milliseconds"),
      concurrency: orderingKey === undefined ? undefined : { key: orderingKey, hold: true },
    });
  }

  async listen(handler) {
    this.#handler.resolve(handler);
  }
}
