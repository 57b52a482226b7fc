/** The task of the benchmark of schedules. */
import { defineTask } from "skein";

/** Returns how many milliseconds after its time the run began. */
export const lateness = defineTask({
  name: "lateness",
  run: (_: null, { labels }) => Date.now() - Date.parse(labels["scheduled"] ?? ""),
});
