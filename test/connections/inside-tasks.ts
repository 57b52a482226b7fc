/** A task that makes one call with the task token of its attempt. */
import { appendFileSync } from "node:fs";
import { setTimeout as sleep } from "node:timers/promises";
import { defineTask, type TaskContext } from "skein";
import { createProducer } from "skein/producer";
import { apiOf, numbered, type Api } from "./api.ts";

export const insideTask = (name: string) =>
  defineTask({
    name,
    // A second attempt would hide a failed call.
    retry: { attempts: 1 },
    run: ([method, argument]: [keyof Api, string], ctx) =>
      method === "steps"
        ? runSteps(ctx, argument)
        : apiOf(createProducer({ skein: ctx.skein }))[method](argument),
  });

export const tasks = [insideTask("in-slot")];

async function runSteps(ctx: TaskContext, ledger: string): Promise<string[]> {
  const values = [];
  for (const name of numbered("step")) {
    const effect = () => {
      appendFileSync(ledger, `${name}\n`);
      // Meanwhile, the link opens.
      return sleep(20, name);
    };
    values.push(await ctx.step(name, effect));
  }
  return values;
}
