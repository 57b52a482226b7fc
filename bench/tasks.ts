/** The no-op task that the benchmark runs. */
import { defineTask } from "skein";

export const noop = defineTask({ name: "noop", run: (n: number) => n });
