// Splits the body of a large enqueue into its jobs without parsing it. They are then parsed one at a time, so the heap
// limits the largest job and not the request.

import { stringEnd } from "../../../text/exact-json.ts";
import { limits } from "../../../protocol/limits.ts";

/** The depth of a job in `{"jobs": [job]}`. */
const jobDepth = 3;

export interface SplitBody {
  /** The body, with `[n]` in place of the part at index n. */
  readonly outline: string;
  readonly parts: readonly string[];
}

/** Text that is not a valid body gives an outline or a part that is not valid either. */
export function splitBody(json: string): SplitBody {
  const parts: string[] = [];
  let outline = "";
  let from = 0;
  let depth = 0;
  for (let at = 0; at < json.length && parts.length <= limits.enqueueJobsMax; at++) {
    const char = json[at];
    if (char === '"') at = stringEnd(json, at) - 1;
    else if (char === "[" || char === "{") {
      if (++depth !== jobDepth) continue;
      outline += json.slice(from, at);
      from = at;
    } else if ((char === "]" || char === "}") && depth-- === jobDepth) {
      outline += `[${parts.push(json.slice(from, at + 1)) - 1}]`;
      from = at + 1;
    }
  }
  return { outline: outline + json.slice(from), parts };
}
