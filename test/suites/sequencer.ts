// Orders and shards test files by their recorded costs.

import { BaseSequencer, type TestSpecification } from "vitest/node";
import { coreSeconds, readCosts, type Costs } from "./costs.ts";
import { fileOf, passes } from "./passes.ts";

export class CostSequencer extends BaseSequencer {
  readonly #costs = readCosts();

  /** Starts with the most expensive files, so that none of them runs alone at the end. */
  override sort(specs: TestSpecification[]): Promise<TestSpecification[]> {
    const compare = mostExpensiveFirst(this.#costs);
    // This follows the sharding, which must not depend on what has passed.
    const pending = specs.filter((spec) => !passes?.has(spec));
    if (passes)
      console.log(`${specs.length - pending.length} of ${specs.length} files have already passed.`);
    return Promise.resolve(pending.toSorted((a, b) => compare(fileOf(a), fileOf(b))));
  }

  override shard(specs: TestSpecification[]): Promise<TestSpecification[]> {
    const { index, count } = this.ctx.config.shard ?? { index: 1, count: 1 };
    const files = new Set(shardsOf(specs.map(fileOf), count, this.#costs)[index - 1]);
    return Promise.resolve(specs.filter((spec) => files.has(fileOf(spec))));
  }
}

/** Divides files into shards of about equal cost. */
export function shardsOf(files: readonly string[], count: number, costs: Costs): string[][] {
  const shards = Array.from({ length: count }, (): string[] => []);
  for (const file of files.toSorted(mostExpensiveFirst(costs))) {
    const totals = shards.map((shard) => coreSeconds(costs, shard));
    shards[totals.indexOf(Math.min(...totals))]?.push(file);
  }
  return shards;
}

/** Breaks ties by name, so that all machines agree on the shards. */
function mostExpensiveFirst(costs: Costs): (a: string, b: string) => number {
  return (a, b) => coreSeconds(costs, [b]) - coreSeconds(costs, [a]) || (a < b ? -1 : 1);
}
