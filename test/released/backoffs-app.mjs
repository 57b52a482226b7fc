// Payments that an upgrade finds in a backoff or in a `once` step. Each call of the provider is a line in the file `ledger`
// of the input's folder. The provider is down until the file `upgraded` exists there.
import { appendFileSync, existsSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { defineTask } from "skein";

const note = ({ folder, id }, what) => appendFileSync(join(folder, "ledger"), `${id} ${what}\n`);
const has = ({ folder }, file) => existsSync(join(folder, file));

/** It begins to charge when the file `paused` exists. `retry` is the step's own policy. */
export const pay = defineTask({
  name: "pay",
  async run(input, ctx) {
    const { retry, deadline } = input;
    await ctx.step("reserve", () => reserve(input), { once: true });
    const expiry = deadline ? [ctx.sleep("deadline", deadline).then(() => "expired")] : [];
    return Promise.race([...expiry, ctx.step("charge", () => charge(input), retry && { retry })]);
  },
});

async function reserve(input) {
  note(input, "reserved");
  while (!has(input, "paused")) await pause(50);
}

function charge(input) {
  const isDown = input.staysDown || !has(input, "upgraded");
  note(input, isDown ? "refused" : "charged");
  if (isDown) throw new Error("the provider is down");
  return "charged";
}

export const wire = defineTask({
  name: "wire",
  retry: { attempts: 3, backoff: 1 },
  async run(input, ctx) {
    const send = async () => {
      note(input, "wired");
      if (!has(input, "upgraded")) await pause(600_000);
    };
    const sent = ctx.step("send", send, { once: true });
    return input.catches ? sent.catch(({ code }) => code) : sent;
  },
});

export const reversibleWire = defineTask({
  name: "reversibleWire",
  run: wire.run,
  undo: (input, _, { mayHaveRun }) =>
    note(input, `reversed ${["send"].filter((name) => mayHaveRun(name)).join()}`),
});
