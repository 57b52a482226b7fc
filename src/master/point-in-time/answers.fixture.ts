// A point-in-time process for tests. The batch that it is asked for tells it how to behave.

import { getPriority } from "node:os";
import type { PointInTimeQuery } from "./questions.ts";

export const behaviours = { answer: 1, hang: 2, die: 3, refuse: 4 };

if (process.argv[1]?.includes("answers.fixture")) {
  process.on("message", ({ input, present }: PointInTimeQuery<"moment">) => {
    const index = "index" in input ? input.index : 0;
    if (index === behaviours.die) process.kill(process.pid, "SIGKILL");
    if (index === behaviours.refuse) {
      process.send?.({ problem: { code: "history_gone", detail: "Gone.", hint: "Ask later." } });
    }
    if (index === behaviours.answer) {
      const { pid, env } = process;
      process.send?.({ answer: { pid, env: { ...env }, nice: getPriority(), present } });
    }
  });
}
