// An app whose workflow is refused until a file exists, so that a release can succeed without a deploy.

import { existsSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { defineApp, defineTask } from "skein";

export const app = defineApp({ name: "billing" });

export const bill = defineTask({
  name: "bill",
  run: async ({ cache, step }, ctx) => {
    if (!existsSync(cache)) await sleep(1);
    return ctx.step(step, () => "billed");
  },
});
