// A task that reads the names which 0.12.0 has removed, as a program without types would.

import { connect, defineTask } from "../sdk/index.ts";

/** Returns the message of the error, or undefined if there was none. */
export async function refusalOf(act: () => unknown): Promise<string | undefined> {
  try {
    await act();
    return undefined;
  } catch (error) {
    return Object(error).message;
  }
}

export const reader = defineTask({
  name: "reader",
  async run(_: null, ctx) {
    const reads = [
      () => Object(ctx).save,
      () => Object(ctx).saved,
      ...["enqueue", "enqueueMany", "sql", "queue", "where", "payload"].map(
        (name) => () => Object(ctx.skein)[name],
      ),
      () => Object(ctx.skein).job("mail", "7"),
      async () => Object(await connect()).enqueue,
    ];
    return Promise.all(reads.map(refusalOf));
  },
});

export const refund = defineTask({
  name: "refund",
  run: (_input: null): null => {
    throw new Error("out of stock");
  },
  undo(_input, _ctx, undone) {
    const { begun = [] } = Object(undone);
    return begun;
  },
});
