// Finds the erasures of tenants that take long (A20). Their callers may be gone, and their tenants get no new jobs.

import type { State } from "../../../core/state.ts";
import type { Alert } from "../../../protocol/model/alerts.ts";
import { age } from "../../../text/format.ts";
import type { Erasures } from "../../controllers/erasure/erasures.ts";
import { bad, warn } from "./raise.ts";

const slowMs = 60_000;

export function checkErasures(state: State, time: number, erasures: Erasures | undefined): Alert[] {
  return [...state.erasures].flatMap(([key, { tenant, beganTime, ended }]) => {
    const obstacle = ended ? undefined : erasures?.obstacleOf(key);
    if (!obstacle || (!obstacle.error && time - beganTime < slowMs)) return [];
    const text = `The erasure of tenant ${JSON.stringify(tenant)} began ${age(time - beganTime)} ago, and has not ended. ${obstacle.text}`;
    return (obstacle.error ? bad : warn)(text, obstacle.hint ?? null);
  });
}
