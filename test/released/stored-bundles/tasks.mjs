// The tasks that several releases have bundled. Each job uses only what its release had.

import { defineTask } from "skein";

export const plain = defineTask({
  name: "plain",
  run: (input) => ({ input, bytes: Buffer.from("hi"), map: new Map([[1, 2]]) }),
});

export const echo = defineTask({ name: "echo", run: (input) => input });

export const resume = defineTask({
  name: "resume",
  retry: { attempts: 2, backoff: "1ms" },
  async run(input, ctx) {
    const saved = await ctx.saved();
    if (!saved) {
      await ctx.save(3, Buffer.from("ab"));
      throw new Error("first attempt");
    }
    // The bundle decodes the input and the slot decodes the checkpoint.
    const fields = [input, saved.value].map(({ type, data }) => ({ type, data }));
    const file = await ctx.put("put");
    return { step: saved.step, fields, file: await file.text() };
  },
});

const defined = defineTask({
  name: "defined",
  timeouts: { silence: "3m" },
  onFailure: "ask",
  run: () => null,
});

export const oldOptions = { timeouts: { silence: "2m" }, onFailure: "ask" };

export const submit = defineTask({
  name: "submit",
  async run(_, { skein }) {
    const options = { ...oldOptions, outlive: true };
    const child = await skein.submit(defined, null);
    await child.result();
    return {
      submitted: (await skein.submit(echo, 1, options)).id,
      mapped: (await skein.map(echo, [1, 2], options)).id,
      child: child.id,
      ran: await skein.run(echo, 3, { ...oldOptions, outlive: false }),
    };
  },
});
