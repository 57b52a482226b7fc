// A workflow and a plain function that submit children. They run on every release that has the calls they use. Each
// delivery is a line in the file `ledger` of the input's folder, and the files `upgraded` and `repaired` there let them continue.
import { randomUUID } from "node:crypto";
import { appendFileSync, existsSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { defineTask } from "skein";

export const mail = defineTask({
  name: "mail",
  run({ folder, id, to }) {
    if (to === "nobody") throw new Error("no such mailbox");
    appendFileSync(join(folder, "ledger"), `${id} ${to}\n`);
    return to;
  },
});

/** It is still waiting at the upgrade. Version 0.7.0 has no `stepKey`. */
export const reminder = defineTask({
  name: "reminder",
  async run({ folder, id }, ctx) {
    const key = await ctx.step("draft", () => {
      appendFileSync(join(folder, "ledger"), `${id} draft\n`);
      return ctx.stepKey?.("send");
    });
    await ctx.waitFor("due", { timeout: "1d" });
    return { hasSameKey: key === undefined || key === ctx.stepKey("send") };
  },
});

const withDefaults = (input) => ({ value: { reference: randomUUID(), at: new Date(), ...input } });

/** `stop` says where the upgrade finds it: "suspended" or "inStep". Without it, it runs to its end. */
export const campaign = defineTask({
  name: "campaign",
  input: { "~standard": { version: 1, vendor: "test", validate: withDefaults } },
  async run({ folder, id, stop, isBroken, reference, at }, ctx) {
    const letter = (to) => ({ folder, id, to });
    const now = { defaults: `${reference} ${at.getTime()}`, key: ctx.stepKey?.("report") };
    const first = await ctx.step("open", () => now);
    const sent = await sendLetters(letter, ctx);
    const unfinished = await ctx.skein.submit(reminder, { folder, id });
    await ctx.step("inner", async () => {
      await ctx.skein.run(mail, letter("sue"));
      if (stop === "inStep") await untilUpgraded(folder);
    });
    if (stop === "suspended") await ctx.waitFor("approved", { timeout: "1d" });
    await ctx.step("report", () => failIfBroken(folder, isBroken));
    return {
      sent,
      reminder: await unfinished.result(),
      hasSameKey: first.key === undefined || first.key === now.key,
      hasSameDefaults: first.defaults === now.defaults,
    };
  },
});

export const batch = defineTask({
  name: "batch",
  async run({ folder, id, isBroken }, ctx) {
    const sent = await sendLetters((to) => ({ folder, id, to }), ctx);
    await untilUpgraded(folder);
    failIfBroken(folder, isBroken);
    return sent;
  },
});

/** It makes two equal submits, and tolerates a failure in a map. */
async function sendLetters(letter, { skein }) {
  const sent = [await skein.run(mail, letter("ann")), await skein.run(mail, letter("ann"))];
  const job = await skein.map(mail, ["bob", "nobody", "kim"].map(letter));
  for await (const { state, value } of job.outcomes()) if (state === "succeeded") sent.push(value);
  return sent.toSorted((a, b) => a.localeCompare(b));
}

async function untilUpgraded(folder) {
  while (!existsSync(join(folder, "upgraded"))) await pause(50);
}

function failIfBroken(folder, isBroken) {
  if (isBroken && !existsSync(join(folder, "repaired"))) throw new Error("the report has failed");
}
