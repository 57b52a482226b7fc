// The part of an order that pays the fees of several sellers in parallel, under p-limit. Each fee follows a bond, which
// a `catch` may cancel. The limiter begins its next call while an error is still on its way to fail the job.

import pLimit from "p-limit";
import type { TaskContext } from "../../src/sdk/task-context.ts";
import type { Batch } from "./customers.ts";
import { feesCalledOff, type ProviderClient } from "./providers.ts";

export async function payFees(
  { sellers, concurrency, compensates, throwsAnother }: Batch,
  providers: ProviderClient,
  ctx: TaskContext<undefined>,
): Promise<void> {
  const step = (name: string, call: (key: string) => Promise<string>) =>
    ctx.step(name, () => call(ctx.stepKey(name)));

  async function withBond(name: string, hasCatch: boolean, pay: (bond: string) => unknown) {
    const bond = await step(`bond:${name}`, (key) => providers.bond(key));
    try {
      await pay(bond);
    } catch (error) {
      if (hasCatch) await step(`unbond:${name}`, (key) => providers.unbond(key, bond));
      throw hasCatch && throwsAnother ? new Error(feesCalledOff) : error;
    }
    providers.mark("bonded", bond);
  }

  const limit = pLimit(concurrency);
  const payOne = (seller: string, common: string) =>
    withBond(seller, compensates === "each", (own) =>
      step(`fee:${seller}`, (key) => providers.fee(key, [common, own])),
    );
  await withBond("all", compensates === "all", (bond) =>
    Promise.all(Array.from({ length: sellers }, (_, i) => limit(payOne, `seller${i}`, bond))),
  );
}
