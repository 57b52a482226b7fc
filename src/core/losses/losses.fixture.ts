// Opens a loss in the tests of the core.

import type { SetTroubleRequest } from "../troubles/set-trouble.ts";
import { lossTrouble } from "../troubles/trouble.ts";

/** The lost span ends at `untilWall`. */
export function lossAt(batch: number, untilWall: number, fromWall = untilWall): SetTroubleRequest {
  const facts = { witness: "a client", leader: "", fromWall, untilWall };
  const words = { name: lossTrouble, about: `${batch}`, text: "", hint: null, since: untilWall };
  return { kind: "setTrouble", trouble: { ...words, level: "bad", facts }, until: null };
}
