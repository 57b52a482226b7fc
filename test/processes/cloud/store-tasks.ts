import { defineTask } from "../../../src/sdk/index.ts";

export const shout = defineTask({ name: "shout", run: (text: string) => text.toUpperCase() });

/** Returns a step's value and a save of its first attempt, once it has got the event "go". */
export const remember = defineTask({
  name: "remember",
  async run(length: number, ctx) {
    const step = await ctx.step("first", async () => {
      await ctx.checkpoint(1, `save ${ctx.attempt}`.padEnd(length));
      return `step ${ctx.attempt}`.padEnd(length);
    });
    await ctx.waitFor("go", { timeout: "1h" });
    return [step.trim(), (await ctx.lastCheckpoint<string>())?.value.trim()];
  },
});
