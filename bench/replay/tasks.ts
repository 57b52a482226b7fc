/** The tasks of the replayed loads. They sleep, so that a small machine can stand for many workers. */
import { setTimeout as sleep } from "node:timers/promises";
import { defineTask } from "skein";

export const nap = defineTask({ name: "nap", run: (ms: number) => sleep(ms, ms) });

export const flaky = defineTask({
  name: "flaky",
  retry: { attempts: 3, backoff: "500ms" },
  async run({ ms, failures }: { ms: number; failures: number }, { attempt }) {
    const fails = attempt <= failures;
    await sleep(fails ? ms / 2 : ms);
    if (fails) throw new Error("this attempt was meant to fail");
    return ms;
  },
});
