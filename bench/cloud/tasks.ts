/** The app of the benchmarks on PostgreSQL. */
import { randomBytes } from "node:crypto";
import { defineTask } from "skein";
import { monotonicMs } from "../clock.ts";
import { plain } from "../jobs/tasks.ts";

/** The masters keep a result of this size in the archive itself. */
export const fillBytes = 8_000;

/** A quarter of its bytes are random, so gzip cannot leave less than that. */
export const fill = defineTask({
  name: "fill",
  run: (n: number) => `${n} ${randomBytes(fillBytes / 4).toString("base64")}`.padEnd(fillBytes),
});

export const tasks = [defineTask({ name: "now", run: () => monotonicMs() }), ...plain];
