// The app of docs/workers.md: `skein up --app examples/welcome.ts`
import { defineApp, defineTask } from "skein";

export const app = defineApp({ name: "shop" }); // as in createWorker, because a task belongs to one app

export const welcome = defineTask({
  name: "welcome",
  retry: { attempts: 3 },
  run: async (name: string, ctx) => {
    await ctx.step("greet", () => console.log(`Hello, ${name}`)); // a retry skips finished steps
    await ctx.sleep("pause", "3s"); // or "3d": it survives restarts and deploys
    return `${name} is on board`;
  },
});
