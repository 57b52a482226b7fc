// Tasks for step-retries.test.ts. They note their effects in a ledger in the folder that their input names.

import { appendFileSync, existsSync } from "node:fs";
import { join } from "node:path";
import { defineTask } from "../sdk/index.ts";

export interface Item {
  readonly folder: string;
  readonly name: string;
}

function note({ folder, name }: Item, effect: string, key: string): void {
  appendFileSync(join(folder, "ledger"), `${effect} ${name}\t${key}\n`);
}

/** Its second step fails while a file with the item's name exists. */
export const bill = defineTask({
  name: "bill",
  async run(item: Item, { step, stepKey }) {
    const key = stepKey("charge");
    await step("charge", () => note(item, "charge", key));
    await step("receipt", () => {
      note(item, "receipt", stepKey("receipt"));
      if (existsSync(join(item.folder, item.name))) throw new Error(`no receipt for ${item.name}`);
    });
    return item.name;
  },
});

export const keyed = defineTask({ name: "keyed", run: (_: null, ctx) => ctx.stepKey("a") });

export const payroll = defineTask({
  name: "payroll",
  run: (all: Item[], ctx) => ctx.invokeAll("bills", bill, all),
});

export const company = defineTask({
  name: "company",
  run: (all: Item[], ctx) => ctx.invoke("payroll", payroll, all),
});

export const order = defineTask({
  name: "order",
  async run(item: Item, ctx) {
    try {
      return await ctx.invoke("bill", bill, item);
    } catch (error) {
      await ctx.step("notify", () => note(item, "notify", ctx.stepKey("notify")));
      throw error;
    }
  },
});
