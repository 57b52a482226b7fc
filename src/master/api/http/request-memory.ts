// Bounds the memory of the requests in progress (P7). A request claims the bytes of its body as they arrive, and the
// estimated size of its JSON before that is parsed. Both stay claimed for as long as the request needs them.
//
// - JSON that could never fit is rejected with `too_large`.
// - A request that does not fit beside the others is rejected with `overloaded`, and has had no effect.
// - Small requests are not counted, so large ones cannot block steps and ordinary enqueues. The limit on connections
//   bounds them.

import { mustKeepSpelling } from "../../../protocol/data/spellings.ts";
import { mayHaveTags } from "../../../protocol/data/values.ts";
import { SkeinError } from "../../../protocol/errors.ts";
import { sizeText } from "../../../text/format.ts";
import type { MemoryBudget } from "../../deciding/memory-budget.ts";
import { parseCost, parseCostPerCharMax } from "./parse-cost.ts";

const uncountedBytesMax = 64 * 1024;
/** Long polls always hold a little memory. This slack keeps them from blocking the largest request forever. */
const parsedSlack = 1.125;

type Budget = Pick<MemoryBudget, "bodyBytesMax" | "parsedBytesMax">;

/** What all requests of a master have claimed. */
export interface RequestMemory {
  readonly budget: Budget;
  bodyBytes: number;
  parsedBytes: number;
}

/** The share of one request. Each `hold` replaces the previous one of its kind. */
export class MemoryClaim {
  readonly #all: RequestMemory;
  #bodyBytes = 0;
  #parsedBytes = 0;

  constructor(all: RequestMemory) {
    this.#all = all;
  }

  /** @throws SkeinError `overloaded` */
  holdBody(bytes: number): void {
    if (bytes <= uncountedBytesMax) return;
    const total = this.#all.bodyBytes - this.#bodyBytes + bytes;
    if (total > this.#all.budget.bodyBytesMax) throw crowded();
    this.#all.bodyBytes = total;
    this.#bodyBytes = bytes;
  }

  /** Call this before the JSON is parsed. @throws SkeinError `too_large`, `overloaded` */
  holdJson(json: string, isParsedTwice = mustKeepSpelling): void {
    if (json.length * parseCostPerCharMax <= uncountedBytesMax) return;
    const bytes = checkParseCost(this.#all.budget, json, isParsedTwice);
    if (bytes <= uncountedBytesMax) return;
    const total = this.#all.parsedBytes - this.#parsedBytes + bytes;
    if (total > this.#all.budget.parsedBytesMax * parsedSlack) throw crowded();
    this.#all.parsedBytes = total;
    this.#parsedBytes = bytes;
  }

  releaseJson(): void {
    this.#all.parsedBytes -= this.#parsedBytes;
    this.#parsedBytes = 0;
  }

  release(): void {
    this.releaseJson();
    this.#all.bodyBytes -= this.#bodyBytes;
    this.#bodyBytes = 0;
  }
}

/** For JSON that is dropped before another request runs. @throws SkeinError `too_large`, `overloaded` */
export function checkRoomToParse(all: RequestMemory, json: string, isParsedTwice: boolean): void {
  // The estimate reads the whole text, which is needless if even the worst text of this length fits.
  const bytesMax = 2 * json.length * parseCostPerCharMax;
  if (all.parsedBytes + bytesMax <= all.budget.parsedBytesMax) return;
  const claim = new MemoryClaim(all);
  claim.holdJson(json, () => isParsedTwice);
  claim.release();
}

/** For stored JSON that a response can omit. A view parses it twice only to resolve its tags. */
export function fitsHeap({ parsedBytesMax }: Budget, json: string): boolean {
  return heapFor(json, mayHaveTags) <= parsedBytesMax;
}

/** Returns the heap that parsing will take. @throws SkeinError `too_large` */
export function checkParseCost(
  { parsedBytesMax }: Budget,
  json: string,
  isParsedTwice = mustKeepSpelling,
): number {
  const bytes = heapFor(json, isParsedTwice);
  if (bytes <= parsedBytesMax) return bytes;
  const message = `The JSON has too many values. Parsing it would take about ${sizeText(bytes)}, and this master's memory allows ${sizeText(parsedBytesMax)}.`;
  const hint = "Store the data elsewhere, and pass a reference to it.";
  throw new SkeinError("too_large", message, { hint, final: true });
}

/** JSON with long numbers or dates is parsed a second time, to keep their spelling. */
function heapFor(json: string, isParsedTwice: (json: string) => boolean): number {
  return parseCost(json) * (isParsedTwice(json) ? 2 : 1);
}

function crowded(): SkeinError {
  return new SkeinError("overloaded", "Other large requests are using this master's memory.", {
    hint: "Retry the request, or send fewer large ones at a time.",
    retryAfter: 1,
  });
}
