// Opens a commit loss in the tests of the core.

import type { SetAlertRequest } from "../alerts/set-alert.ts";
import { lostCommitsAlert } from "../alerts/alert.ts";

/** The lost span ends at `untilWall`. */
export function lossAt(batch: number, untilWall: number, fromWall = untilWall): SetAlertRequest {
  const facts = { witness: "a client", leader: "", fromWall, untilWall };
  const words = {
    name: lostCommitsAlert,
    about: `${batch}`,
    text: "",
    hint: null,
    since: untilWall,
  };
  return { kind: "setAlert", alert: { ...words, level: "bad", facts }, until: null };
}
