// The part of an order that pays the fees of several sellers in parallel, under p-limit. Each fee follows a bond, which
// a `catch` may cancel. The limiter begins its next call while an error is still on its way to fail the job.

import pLimit from "p-limit";
import type { TaskContext } from "../../src/sdk/task-context.ts";
import type { Batch } from "./customers.ts";
import type { ProviderClient } from "./providers.ts";

export async function payFees(
  { sellers, concurrency, compensates }: Batch,
  providers: ProviderClient,
  ctx: TaskContext<undefined>,
): Promise<void> {
  const step = (name: string, call: (key: string) => Promise<string>) =>
    ctx.step(name, () => call(ctx.stepKey(name)));

  async function withBond(name: string, hasCatch: boolean, pay: () => Promise<unknown>) {
    const bond = await step(`bond:${name}`, (key) => providers.bond(key));
    try {
      await pay();
    } catch (error) {
      if (hasCatch) await step(`unbond:${name}`, (key) => providers.unbond(key, bond));
      throw error;
    }
    providers.mark("bonded", bond);
  }

  const limit = pLimit(concurrency);
  const payOne = (seller: string) =>
    withBond(seller, compensates === "each", () =>
      step(`fee:${seller}`, (key) => providers.fee(key)),
    );
  await withBond("all", compensates === "all", () =>
    Promise.all(Array.from({ length: sellers }, (_, i) => limit(payOne, `seller${i}`))),
  );
}
