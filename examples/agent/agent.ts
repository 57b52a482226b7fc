// An agent that plans a trip, reserves a room and waits for approval: `skein up --app examples/agent/agent.ts`
import { defineTask } from "skein";
import * as hotel from "./hotel.ts";
import { complete } from "./model.ts";

export const agent = defineTask({
  name: "agent",
  retry: { attempts: 3 },
  run: async (city: string, ctx) => {
    // A replay skips a finished step, so its tokens are neither paid for nor emitted again.
    const say = (step: string, prompt: string) =>
      ctx.step(step, async () => {
        for await (const token of complete(prompt, ctx.signal)) ctx.emit({ token });
      });

    await say("plan", `plan ${city}`);
    const room = await ctx.step("book", () => hotel.book(ctx.stepKey("book")));
    await say("offer", `offer ${room}`);
    await ctx.step("ask", () => ctx.emit({ needsApproval: true }));

    // The job holds no process while it waits, and continues with the code that is deployed by then.
    if (!(await ctx.waitFor("approved", { timeout: "3d" })))
      throw Object.assign(new Error("The offer has expired."), { final: true });
    await say("confirm", `confirm ${room}`);
    return room;
  },
  // This runs once if the job is cancelled or fails. The key finds the booking even if its step was not recorded.
  undo: async (_city, ctx, { keyOf }) => {
    await ctx.step("release", () => hotel.release(keyOf("book")));
  },
});
