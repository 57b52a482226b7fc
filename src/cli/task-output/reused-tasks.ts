// Finds the logs of a map's tasks. If the map is a child that runs again, those that had succeeded keep their results,
// but their logs stay with the run in which they ran (F2).

import type { Outcome } from "../../sdk/results/outcomes.ts";
import { existingOutcomes } from "../../sdk/job-handle.ts";
import type { Skein } from "../../sdk/skein.ts";

type Address = NonNullable<Outcome<unknown>["ranAs"]>;

export class ReusedTasks {
  readonly #skein: Skein;
  /** By job: where each of the tasks that it has reused comes from. */
  readonly #sources = new Map<string, Promise<Map<number, Address>>>();

  constructor(skein: Skein) {
    this.#skein = skein;
  }

  async ranAs(address: Address, signal: AbortSignal): Promise<Address> {
    const sources = this.#sources.get(address.job) ?? this.#load(address.job, signal);
    this.#sources.set(address.job, sources);
    const source = (await sources).get(address.task);
    return source ? this.ranAs(source, signal) : address;
  }

  async #load(job: string, signal: AbortSignal): Promise<Map<number, Address>> {
    const sources = new Map<number, Address>();
    const { childOf, retryOf } = await this.#skein.client.job(job, { signal });
    if (!childOf || retryOf === null) return sources;
    for await (const outcome of existingOutcomes(this.#skein.job(retryOf), {
      whole: true,
      signal,
    })) {
      if (outcome.state === "succeeded" && outcome.ranAs) sources.set(outcome.task, outcome.ranAs);
    }
    return sources;
  }
}
