// Tasks for the fault tests.
import { defineTask } from "skein";

export const square = defineTask({ name: "square", run: (n: number) => n * n });

/** Runs long enough for a fault to interrupt the job. */
export const slow = defineTask({
  name: "slow",
  run: async (n: number) => {
    await new Promise((resolve) => setTimeout(resolve, 200));
    return `${n}${"r".repeat(3_000)}`;
  },
});

export const endless = defineTask({ name: "endless", run: () => new Promise(() => {}) });

export const cyclic = defineTask({
  name: "cyclic",
  run: () => {
    const self: { self?: unknown } = {};
    self.self = self;
    return self;
  },
});

export const long = defineTask({ name: "long", run: (length: number) => "x".repeat(length) });

export const echo = defineTask({ name: "echo", run: (value: unknown) => value });
