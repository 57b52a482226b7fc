// The part of an order that has its customer screened for fraud, in a step with its own `retry` and `timeout`. The
// screening can fail or be slow, and the ledger has each try.

import type { TaskContext } from "../../src/sdk/task-context.ts";
import { has, type Customer, type Screening } from "./customers.ts";
import type { ProviderClient } from "./providers.ts";

export const stepTimeoutMs = 300;

export async function screenForFraud(
  customer: Customer,
  screening: Screening,
  providers: ProviderClient,
  ctx: TaskContext<undefined>,
): Promise<void> {
  const key = ctx.stepKey("screen");
  const screen = (signal?: AbortSignal) => providers.screen(key, ctx.signal, signal);
  const options = optionsOf(customer, screening);
  try {
    const id = await (options
      ? ctx.step("screen", ({ signal }) => screen(signal), options)
      : ctx.step("screen", () => screen()));
    providers.mark("accepted", id);
  } catch (error) {
    if (!screening.isOptional) throw error;
    // A step begins here only after the last try.
    await ctx.step("waive", () => providers.mark("waived", key));
  }
}

function optionsOf(customer: Customer, { attempts, delaysMs }: Screening) {
  if (!has(customer, "stepRetry", "stepTimeout")) return undefined;
  const backoff = has(customer, "backoffList") ? delaysMs : delaysMs[0];
  return {
    ...(has(customer, "stepRetry") && { retry: { attempts, backoff } }),
    ...(has(customer, "stepTimeout") && { timeout: stepTimeoutMs }),
  };
}
