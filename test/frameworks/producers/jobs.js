// The app that a worker loads.
import { defineTask } from "skein";
import { createProducer } from "skein/producer";

const jobs = createProducer();

export const square = defineTask({ name: "square", run: (n) => n * n });

export const order = defineTask({
  name: "order",
  run: (_, ctx) => ctx.waitFor("paid", { timeout: "1h" }),
});

export const count = defineTask({ name: "count", run: () => new Map([["a", 1n]]) });

export const refuse = defineTask({
  name: "refuse",
  run: () => Promise.reject(new RangeError("out of stock")),
});

// It does not wait for its enqueue, and its attempts share a process and a producer.
export const forward = defineTask({
  name: "forward",
  perSlot: 4,
  run: (n) => void jobs.enqueue("square", n, { id: `forwarded/${n}` }),
});
